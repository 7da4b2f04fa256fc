package httpapi

import (
	"context"
	"fmt"
	"mime"
	"net/http"
	"strings"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// statusMediaType is the Accept header value that makes the status route return an upgrade.Status, rather than the
// default format of Digital Rebar Provision.
const statusMediaType = "application/vnd.leaderlast.status+json"

// A view reads the record, and returns one route's response and ETag for a caller in the group g.
type view func(ctx context.Context, g *readers) (doc reply, etag string, err error)

// status serves GET status. With view=2 or the matching Accept header, it responds with an api.Status. The default is a
// "profile", the format that clients of the product Digital Rebar Provision expect.
func (h *Handler) status(c *call) (reply, error) {
	asked := c.r.URL.Query().Get("view")
	if asked != "" && asked != "1" && asked != "2" {
		return reply{}, badRequest("there is no view %q; the views are 1, the profile, and 2, the status", asked)
	}

	show := h.profileView(func(p runstate.Profile) (any, error) { return p, nil })
	askedByHeader := asked == "" && accepts(c.r, statusMediaType)
	if asked == "2" || askedByHeader {
		show = h.statusView(c.r)
		c.statusView = true
	}

	rep, err := h.read(c, show)
	// A member that cannot reach the record responds with the error and a stale status together.
	if stale := asStale(err); stale != nil {
		return h.staleReply(c.r, stale), nil
	}
	if err == nil {
		rep.header["Vary"] = "Accept"
	}
	return rep, err
}

// statusView returns a function that builds the status response and its ETag. The status is redacted for callers
// without RightRun.
func (h *Handler) statusView(r *http.Request) view {
	var verbs []string // determined once, although a long poll builds the response repeatedly
	return func(ctx context.Context, group *readers) (reply, string, error) {
		if verbs == nil {
			verbs = h.permittedVerbs(r, group.mayRun)
		}

		status, err := h.sharedStatus(ctx, group)
		if err != nil && !status.Stale {
			return reply{}, "", err
		}

		status.Situation = new(situation.Of(&status, status.ObservedAt))
		if err != nil { // the error response includes the stale status
			return reply{}, "", &staleError{err, statusResponseOf(&status, verbs)}
		}
		return jsonReply(http.StatusOK, statusResponseOf(&status, verbs)), statusETag(&status), nil
	}
}

// sharedStatus returns the status as the callers in group may see it. Concurrent callers share one read.
func (h *Handler) sharedStatus(ctx context.Context, group *readers) (api.Status, error) {
	return group.status.do(ctx, func(ctx context.Context) (api.Status, error) {
		status, err := h.c.Upgrader.Status(ctx)
		if !group.mayRun {
			status = redactStatus(status)
		}
		return status, err
	})
}

// readProfiles returns the current upgrade's status as a list of one "profile", the format that clients of the product
// Digital Rebar Provision expect. The list is empty if there is no upgrade. It is redacted if g is the group of
// read-only callers.
func (h *Handler) readProfiles(ctx context.Context, g *readers) ([]runstate.Profile, error) {
	return g.profiles.do(ctx, func(ctx context.Context) ([]runstate.Profile, error) {
		run, err := h.c.Upgrader.Internal().Record(ctx)
		if err != nil {
			return nil, err
		}
		if !g.mayRun {
			run = redactRun(run)
		}
		p, ok := run.Profile()
		if !ok {
			return []runstate.Profile{}, nil
		}
		return []runstate.Profile{p}, nil
	})
}

// profiles serves GET profiles, the list of status documents in Digital Rebar's format.
func (h *Handler) profiles(c *call) (reply, error) {
	return h.read(c, func(ctx context.Context, g *readers) (reply, string, error) {
		list, err := h.readProfiles(ctx, g)
		if err != nil {
			return reply{}, "", err
		}
		return withETag(list)
	})
}

// profile serves GET profiles/NAME, the status in Digital Rebar's format.
func (h *Handler) profile(c *call) (reply, error) {
	return h.read(c, h.profileView(func(p runstate.Profile) (any, error) {
		return p, checkProfileName(c, p)
	}))
}

// params serves GET profiles/NAME/params: the upgrade's status as key-value pairs, for clients of Digital Rebar
// Provision.
func (h *Handler) params(c *call) (reply, error) {
	return h.read(c, h.profileView(func(p runstate.Profile) (any, error) {
		return p.Params, checkProfileName(c, p)
	}))
}

// param serves GET profiles/NAME/params/KEY: one field of the upgrade's status, for clients of Digital Rebar Provision.
func (h *Handler) param(c *call) (reply, error) {
	return h.read(c, h.profileView(func(p runstate.Profile) (any, error) {
		if err := checkProfileName(c, p); err != nil {
			return nil, err
		}
		_, key, _ := strings.Cut(c.path, "/params/")
		value, ok := p.Params[key]
		if !ok {
			return nil, &api.Refusal{Kind: api.NotFound, Reason: ReasonNoSuchParam,
				Message: fmt.Sprintf("the profile has no parameter %q now", key),
				Remedy:  "Read the whole profile for the current parameters."}
		}
		return value, nil
	}))
}

// checkProfileName returns a NotFound refusal unless the request's path names p, the upgrade's status document. In
// Digital Rebar Provision's API, other documents also live under profiles/, but the application serves those.
func checkProfileName(c *call, p runstate.Profile) error {
	name, _, _ := strings.Cut(strings.TrimPrefix(c.path, "profiles/"), "/")
	if name != p.Name {
		return noProfile()
	}
	return nil
}

// noProfile returns the 404 refusal for a status document ("profile") that does not exist, worded as in the API of
// Digital Rebar Provision, a product whose clients also work with this API.
func noProfile() *api.Refusal {
	return &api.Refusal{Kind: api.NotFound, Reason: ReasonNoSuchProfile, Message: "Not Found"}
}

// profileView returns a function that builds a response and ETag from the current profile, which is the upgrade's
// status in Digital Rebar Provision's format. show selects the part to send.
func (h *Handler) profileView(show func(runstate.Profile) (any, error)) view {
	return func(ctx context.Context, g *readers) (reply, string, error) {
		list, err := h.readProfiles(ctx, g)
		if err != nil {
			return reply{}, "", err
		}
		if len(list) == 0 {
			return reply{}, "", noProfile()
		}
		v, err := show(list[0])
		if err != nil {
			return reply{}, "", err
		}
		return withETag(v)
	}
}

// accepts reports whether the Accept header of r explicitly lists the media type want.
func accepts(r *http.Request, want string) bool {
	for part := range strings.SplitSeq(strings.Join(r.Header.Values("Accept"), ","), ",") {
		kind, params, err := mime.ParseMediaType(part)
		if err == nil && kind == want && params["q"] != "0" {
			return true
		}
	}
	return false
}
