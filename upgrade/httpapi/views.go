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

// StatusMediaType in the header Accept asks for an api.Status in place of the profile.
const StatusMediaType = "application/vnd.leaderlast.status+json"

// A view reads the record and returns how it is shown at one path to a caller of the
// group g, and its entity tag.
type view func(ctx context.Context, g *readers) (doc reply, etag string, err error)

// status shows the profile, as existing clients know it, or the document.
func (h *Handler) status(c *call) (reply, error) {
	show := h.profileView(func(p tracking.Profile) (any, error) { return p, nil })
	switch asked := c.r.URL.Query().Get("view"); {
	case asked == "2", asked == "" && accepts(c.r, StatusMediaType):
		show, c.statusView = h.statusView(c.r), true
	case asked != "" && asked != "1":
		return reply{}, badRequest("there is no view %q; the views are 1, the profile, and 2, the status", asked)
	}
	rep, err := h.read(c, show)
	if err == nil {
		rep.header["Vary"] = "Accept"
	}
	return rep, err
}

// statusView returns the status. Where things lie is for who may replace the program.
func (h *Handler) statusView(r *http.Request) view {
	var verbs []string
	return func(ctx context.Context, g *readers) (reply, string, error) {
		if verbs == nil {
			verbs = h.permittedVerbs(r, g.mayRun)
		}
		s, err := g.status.do(ctx, func(ctx context.Context) (api.Status, error) {
			s, err := h.c.Upgrader.Status(ctx)
			if !g.mayRun {
				s = redactStatus(s)
			}
			return s, err
		})
		if err != nil {
			return reply{}, "", err
		}
		// Weak: two documents of one revision differ in when they were made. The
		// record is shared, so members give the same tag.
		etag := fmt.Sprintf(`W/"status-%d"`, s.Revision)
		doc := situation.Document{Status: s, Situation: situation.Of(s, s.ObservedAt)}
		if s.Stale {
			etag = fmt.Sprintf(`W/"status-%d-stale"`, s.Revision)
		} else if wait := localWait(&s); wait != "" {
			etag = fmt.Sprintf(`W/"status-%d-%s"`, s.Revision, wait)
		} else if state := doc.Situation.State; state == situation.StateStalled || state == situation.StateUnavailable {
			etag = fmt.Sprintf(`W/"status-%d-%s"`, s.Revision, state) // these too come without a new revision
		}
		etag = strings.TrimSuffix(etag, `"`) + analysisTag(&s) + `"`
		return jsonReply(http.StatusOK, statusResponse{doc, verbs}), etag, nil
	}
}

// localWait names a wait that begins and ends without a new revision of the record; "" if s has none.
func localWait(s *api.Status) string {
	if s.Waiting == nil {
		return ""
	}
	return map[string]string{reasons.OutOfResources: "short", reasons.NotRunning: "stalled"}[s.Waiting.Reason]
}

// analysisTag changes with the evidence of a run in progress, which needs no new revision of the record. It ignores
// measurements that are less than five seconds apart, so that a watch cannot spin.
func analysisTag(s *api.Status) string {
	if s.Analysis == nil || !situation.Working(*s) {
		return ""
	}
	return fmt.Sprint("-", s.Analysis.Evidence.At.Unix()/5)
}

// readProfiles returns the profile of the record as g sees it, in a list that is empty if
// there is none.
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

func (h *Handler) profiles(c *call) (reply, error) {
	return h.read(c, func(ctx context.Context, g *readers) (reply, string, error) {
		list, err := h.readProfiles(ctx, g)
		if err != nil {
			return reply{}, "", err
		}
		return withETag(list)
	})
}

func (h *Handler) profile(c *call) (reply, error) {
	return h.read(c, h.profileView(func(p tracking.Profile) (any, error) {
		return p, checkProfileName(c, p)
	}))
}

func (h *Handler) params(c *call) (reply, error) {
	return h.read(c, h.profileView(func(p tracking.Profile) (any, error) {
		return p.Params, checkProfileName(c, p)
	}))
}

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

// checkProfileName refuses profiles other than p; those of the host are the host's to serve.
func checkProfileName(c *call, p tracking.Profile) error {
	name, _, _ := strings.Cut(strings.TrimPrefix(c.path, "profiles/"), "/")
	if name != p.Name {
		return noProfile()
	}
	return nil
}

// noProfile says what the reference product says.
func noProfile() *api.Refusal {
	return &api.Refusal{Kind: api.NotFound, Reason: ReasonNoSuchProfile, Message: "Not Found"}
}

// profileView is the view of what show returns for the profile of the record.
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

// withETag returns v with a tag over its bytes: equal records, equal tags, also
// after a restart.
func withETag(v any) (reply, string, error) {
	rep := jsonReply(http.StatusOK, v)
	sum := sha256.Sum256(rep.body)
	return rep, `"` + hex.EncodeToString(sum[:12]) + `"`, nil
}

// read answers with what show returns, or with 304 while the client has it. With
// Prefer: wait it waits for a change first, or is refused if too many do so already.
func (h *Handler) read(c *call, show view) (reply, error) {
	ctx, g := c.r.Context(), h.readersOf(c.r)
	have := c.r.Header.Values("If-None-Match")
	wait := preferWait(c.r.Header)
	var revision tracking.Revision
	waits := wait > 0 && len(have) > 0
	held := waits && g.waiting.take()
	if held {
		defer g.waiting.release()
		// The place comes before the look: a change in between wakes at once.
		var err error
		if revision, err = h.c.Upgrader.Wait(ctx, ""); err != nil {
			return reply{}, err
		}
		var cancel context.CancelFunc
		ctx, cancel = h.untilDraining(ctx, wait)
		defer cancel()
		// The server's limits count from the head of the request and know nothing
		// of waiting; net/http sets them again for the next request.
		rc := http.NewResponseController(c.w)
		_ = errors.Join(rc.SetReadDeadline(time.Time{}), rc.SetWriteDeadline(time.Time{}))
	}
	for {
		rep, etag, err := show(c.r.Context(), g)
		if err != nil {
			return reply{}, err
		}
		if !etagMatches(have, etag) {
			rep.header["ETag"] = etag
			return withWait(rep, wait), nil
		}
		if waits && !held {
			return reply{}, tooMany(MaxWaiting, "requests that wait for a change")
		}
		if held {
			if revision, err = h.c.Upgrader.Wait(ctx, revision); err == nil {
				continue
			}
			var no *api.Refusal
			ends := errors.As(err, &no) && no.Reason == reasons.ServerEnds
			if ctx.Err() == nil && !ends {
				return reply{}, err
			}
			drains := errors.Is(context.Cause(ctx), errDraining)
			if !c.statusView && (ends || drains) {
				return redirectToSelf(c.r), nil
			}
			if drains && c.r.ProtoMajor < 2 {
				c.w.Header().Set("Connection", "close")
			}
		}
		rep = reply{status: http.StatusNotModified, header: map[string]string{"ETag": etag}}
		return withWait(rep, wait), nil
	}
}

func (h *Handler) untilDraining(ctx context.Context, wait time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	if h.c.Draining == nil {
		return ctx, cancel
	}
	draining, awaited := h.c.Draining(), lameduck.Awaited(ctx)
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

// redirectToSelf is for a client that waits while the server stops or restarts. Most
// take a 304 for the end of their time; this they follow by themselves, on a new
// connection, which waits for the next program. Our own Client follows no
// redirects, and asks again after a 304.
func redirectToSelf(r *http.Request) reply {
	// The query alone means the same path, whatever a proxy or a mux made of that.
	return reply{status: http.StatusTemporaryRedirect, header: map[string]string{"Location": "?" + r.URL.RawQuery, "Connection": "close"}}
}

// withWait says which preference was heeded (RFC 7240, 3).
func withWait(rep reply, wait time.Duration) reply {
	if wait > 0 {
		rep.header["Preference-Applied"] = "wait=" + strconv.Itoa(int(wait/time.Second))
	}
	return rep
}

// preferWait returns for how long the client likes to wait, 0 if it does not say.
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

// etagMatches reports whether one of the tags in If-None-Match is etag, in the weak
// comparison (RFC 9110, 13.1.2). Quotes may be missing: people type these.
func etagMatches(have []string, etag string) bool {
	bare := func(tag string) string {
		return strings.Trim(strings.TrimPrefix(strings.TrimSpace(tag), "W/"), `"`)
	}
	for tag := range strings.SplitSeq(strings.Join(have, ","), ",") {
		if tag = bare(tag); tag != "" && (tag == "*" || tag == bare(etag)) {
			return true
		}
	}
	return false
}

func accepts(r *http.Request, want string) bool {
	for part := range strings.SplitSeq(strings.Join(r.Header.Values("Accept"), ","), ",") {
		kind, params, err := mime.ParseMediaType(part)
		if err == nil && kind == want && params["q"] != "0" {
			return true
		}
	}
	return false
}
