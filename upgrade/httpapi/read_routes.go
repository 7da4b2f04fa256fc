package httpapi

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/lameduck"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// StatusMediaType is the Accept header value that makes the status route return an upgrade.Status, rather than the
// default format of Digital Rebar Provision.
const StatusMediaType = "application/vnd.leaderlast.status+json"

// A view reads the record, and returns one route's response and ETag for a caller in the group g.
type view func(ctx context.Context, g *readers) (doc reply, etag string, err error)

// status serves GET status. With view=2 or the matching Accept header, it responds with an api.Status. The default is a
// "profile", the format that clients of the product Digital Rebar Provision expect.
func (h *Handler) status(c *call) (reply, error) {
	asked := c.r.URL.Query().Get("view")
	if asked != "" && asked != "1" && asked != "2" {
		return reply{}, badRequest("there is no view %q; the views are 1, the profile, and 2, the status", asked)
	}

	show := h.profileView(func(p tracking.Profile) (any, error) { return p, nil })
	askedByHeader := asked == "" && accepts(c.r, StatusMediaType)
	if asked == "2" || askedByHeader {
		show = h.statusView(c.r)
		c.statusView = true
	}

	rep, err := h.read(c, show)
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

		doc := situation.Document{Status: status, Situation: situation.Of(&status, status.ObservedAt)}
		if err != nil { // the error response includes the stale status
			return reply{}, "", &staleError{err, statusResponse{doc, verbs}}
		}
		return jsonReply(http.StatusOK, statusResponse{doc, verbs}), statusETag(&doc), nil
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

// statusETag returns the ETag of doc. It is weak, because documents of one revision differ in their timestamps. The
// record is shared, so all members return the same tag.
func statusETag(doc *situation.Document) string {
	status := &doc.Status
	state := doc.Situation.State
	wait := localWait(status)

	// These conditions come without a new revision, so the tag must name them.
	condition := ""
	switch {
	case status.Stale:
		condition = "-stale"
	case wait != "":
		condition = "-" + wait
	case state == situation.StateStalled, state == situation.StateUnavailable:
		condition = "-" + string(state)
	}
	return fmt.Sprintf(`W/"status-%d%s%s"`, status.Revision, condition, analysisTag(status))
}

// localWait returns an ETag suffix if s reports that a member is short of resources or its upgrade loop has stalled,
// and otherwise "". These conditions do not change the revision on which the ETag is based, so polling clients would
// miss them.
func localWait(s *api.Status) string {
	if s.Waiting == nil {
		return ""
	}
	return map[string]string{reasons.OutOfResources: "short", reasons.NotRunning: "stalled"}[s.Waiting.Reason]
}

// analysisTag returns an ETag suffix that lets polling clients see new results of canary analysis during an upgrade.
// These do not change the revision on which the ETag is based. The suffix changes at most every five seconds, so that a
// client cannot spin.
func analysisTag(s *api.Status) string {
	if s.Analysis == nil || !situation.Working(s) {
		return ""
	}
	return fmt.Sprint("-", s.Analysis.Evidence.At.Unix()/5)
}

// readProfiles returns the current upgrade's status as a list of one "profile", the format that clients of the product
// Digital Rebar Provision expect. The list is empty if there is no upgrade. It is redacted if g is the group of
// read-only callers.
func (h *Handler) readProfiles(ctx context.Context, g *readers) ([]tracking.Profile, error) {
	return g.profiles.do(ctx, func(ctx context.Context) ([]tracking.Profile, error) {
		run, err := h.c.Upgrader.Record(ctx)
		if err != nil {
			return nil, err
		}
		if !g.mayRun {
			run = redactRun(run)
		}
		p, ok := run.Profile()
		if !ok {
			return []tracking.Profile{}, nil
		}
		return []tracking.Profile{p}, nil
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
	return h.read(c, h.profileView(func(p tracking.Profile) (any, error) {
		return p, checkProfileName(c, p)
	}))
}

// params serves GET profiles/NAME/params: the upgrade's status as key-value pairs, for clients of Digital Rebar
// Provision.
func (h *Handler) params(c *call) (reply, error) {
	return h.read(c, h.profileView(func(p tracking.Profile) (any, error) {
		return p.Params, checkProfileName(c, p)
	}))
}

// param serves GET profiles/NAME/params/KEY: one field of the upgrade's status, for clients of Digital Rebar Provision.
func (h *Handler) param(c *call) (reply, error) {
	return h.read(c, h.profileView(func(p tracking.Profile) (any, error) {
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
func checkProfileName(c *call, p tracking.Profile) error {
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
func (h *Handler) profileView(show func(tracking.Profile) (any, error)) view {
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

// withETag returns a JSON response for v and an ETag derived from its bytes, which is therefore stable across restarts.
func withETag(v any) (reply, string, error) {
	rep := jsonReply(http.StatusOK, v)
	sum := sha256.Sum256(rep.body)
	return rep, `"` + hex.EncodeToString(sum[:12]) + `"`, nil
}

// read serves a conditional GET: it returns the response from show, or 304 if the client's ETag matches. A client that
// sends "Prefer: wait" gets a long poll, if a slot is free for one.
func (h *Handler) read(c *call, show view) (reply, error) {
	group := h.readersOf(c.r)
	clientETags := c.r.Header.Values("If-None-Match")
	wait := preferWait(c.r.Header)

	wantsToWait := wait > 0 && len(clientETags) > 0
	if wantsToWait && group.waiting.take() { // take fails if too many requests are already waiting
		defer group.waiting.release()
		return h.longPoll(c, show, group, clientETags, wait)
	}

	// Respond at once: the client does not want to wait, or has got no slot.
	rep, etag, err := show(c.r.Context(), group)
	if err != nil {
		return reply{}, err
	}
	if !etagMatches(clientETags, etag) {
		rep.header["ETag"] = etag
		return withWait(rep, wait), nil
	}
	if wantsToWait { // nothing has changed, and no slot is free to wait in
		return reply{}, tooMany(MaxWaiting, "requests that wait for a change")
	}
	return withWait(notModifiedReply(etag), wait), nil
}

// longPoll returns the response from show as soon as its ETag matches none of clientETags. It gives up after wait, or
// when the server drains or stops.
func (h *Handler) longPoll(c *call, show view, group *readers, clientETags []string,
	wait time.Duration) (reply, error) {
	// Get the revision before reading, so that a change in between ends the wait immediately.
	revision, err := h.pollPosition(c.r.Context(), c)
	if err != nil {
		return reply{}, err
	}
	waitCtx, cancel := h.untilDraining(c.r.Context(), wait)
	defer cancel()

	// The server's timeouts start at the request header, and do not allow for a long poll. net/http resets them for
	// the next request.
	controller := http.NewResponseController(c.w)
	_ = controller.SetReadDeadline(time.Time{})
	_ = controller.SetWriteDeadline(time.Time{})

	for {
		rep, etag, err := show(c.r.Context(), group)
		if err != nil {
			return reply{}, err
		}
		if !etagMatches(clientETags, etag) {
			rep.header["ETag"] = etag
			return withWait(rep, wait), nil
		}

		// Nothing has changed, so wait for the next revision.
		revision, err = h.c.Upgrader.Wait(waitCtx, revision)
		if err != nil { // the time is up, the server drains or stops, or the wait has failed
			return endLongPoll(waitCtx, c, err, withWait(notModifiedReply(etag), wait))
		}
	}
}

// endLongPoll returns the response to a long poll whose wait under waitCtx has ended with err, before any change.
// notModified is the response for a poll whose time is up.
func endLongPoll(waitCtx context.Context, c *call, err error, notModified reply) (reply, error) {
	var refusal *api.Refusal
	stopping := errors.As(err, &refusal) && refusal.Reason == reasons.ServerEnds
	if waitCtx.Err() == nil && !stopping {
		return reply{}, err // time is left and the server keeps running, so this is a real failure
	}

	// If the server is going away, redirect: most clients take a 304 for a timeout. Client, which requests the status
	// view, needs no redirect: it polls again after a 304.
	draining := errors.Is(context.Cause(waitCtx), errDraining)
	if (stopping || draining) && !c.statusView {
		return redirectToSelf(c.r), nil
	}

	if draining && c.r.ProtoMajor < 2 { // the next poll must not reuse this connection
		c.w.Header().Set("Connection", "close")
	}
	return notModified, nil
}

// notModifiedReply returns a 304 response with the given ETag.
func notModifiedReply(etag string) reply {
	return reply{status: http.StatusNotModified, header: map[string]string{"ETag": etag}}
}

// untilDraining returns a context that is done after wait, or with the cause errDraining when the server is about to
// restart.
func (h *Handler) untilDraining(ctx context.Context, wait time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	if h.c.Draining == nil {
		return ctx, cancel
	}
	draining := h.c.Draining()
	awaited := lameduck.Awaited(ctx)
	ctx, drained := context.WithCancelCause(ctx)
	go func() {
		select {
		case <-draining:
			drained(errDraining)
		case <-awaited:
			drained(errDraining)
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// redirectToSelf returns a 307 to the same URL, which ends a long poll when the server stops or restarts. Most clients
// treat a 304 as a timeout, but follow a redirect on a new connection, which waits for the new process. Client does not
// need this: it follows no redirects, and polls again after a 304.
func redirectToSelf(r *http.Request) reply {
	// A query-only URL keeps the client's path, even if a proxy or mux has rewritten it.
	return reply{status: http.StatusTemporaryRedirect, header: map[string]string{"Location": "?" + r.URL.RawQuery, "Connection": "close"}}
}

// withWait adds the Preference-Applied header (RFC 7240, 3) to rep if the client asked to wait.
func withWait(rep reply, wait time.Duration) reply {
	if wait > 0 {
		rep.header["Preference-Applied"] = "wait=" + strconv.Itoa(int(wait/time.Second))
	}
	return rep
}

// preferWait returns the duration in a "Prefer: wait" header, limited to MaxWait, or 0 if there is none.
func preferWait(header http.Header) time.Duration {
	for pref := range strings.SplitSeq(strings.Join(header.Values("Prefer"), ","), ",") {
		pref, _, _ = strings.Cut(pref, ";")
		name, value, _ := strings.Cut(pref, "=")
		if !strings.EqualFold(strings.TrimSpace(name), "wait") {
			continue
		}
		seconds, err := strconv.ParseUint(strings.Trim(strings.TrimSpace(value), `"`), 10, 32)
		if err != nil {
			return 0
		}
		return min(time.Duration(seconds)*time.Second, MaxWait)
	}
	return 0
}

// etagMatches reports whether the If-None-Match values in have include etag, by weak comparison (RFC 9110, 13.1.2). It
// tolerates missing quotes, because people type these tags.
func etagMatches(have []string, etag string) bool {
	bare := func(tag string) string {
		return strings.Trim(strings.TrimPrefix(strings.TrimSpace(tag), "W/"), `"`)
	}

	for listed := range strings.SplitSeq(strings.Join(have, ","), ",") {
		tag := bare(listed)
		if tag == "" {
			continue
		}
		if tag == "*" || tag == bare(etag) {
			return true
		}
	}
	return false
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
