package httpapi

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/lameduck"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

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
		etag := group.lastLook.Load().etagAt(revision)
		knownUnchanged := c.statusView && etag != "" && etagMatches(clientETags, etag)
		if !knownUnchanged {
			began := time.Now()
			var rep reply
			rep, etag, err = show(c.r.Context(), group)
			if err != nil {
				return reply{}, err
			}
			if c.statusView {
				group.lastLook.Store(&statusLook{revision: revision, etag: etag, began: began})
			}
			if !etagMatches(clientETags, etag) {
				rep.header["ETag"] = etag
				return withWait(rep, wait), nil
			}
		}

		// Nothing has changed, so wait for the next revision.
		revision, err = h.c.Upgrader.Wait(waitCtx, revision)
		if err != nil { // the time is up, the server drains or stops, or the wait has failed
			return endLongPoll(waitCtx, c, err, withWait(notModifiedReply(etag), wait))
		}
	}
}

// lookLasts is how long one read of the status serves the long polls that begin after it. Open pages poll every few
// seconds, and would otherwise each make the server ask all members.
const lookLasts = time.Second

// A statusLook is what a long poll has found when it read the status.
type statusLook struct {
	revision tracking.Revision // of the record before the read
	etag     string
	began    time.Time
}

// etagAt returns the ETag that the look has found, or "" if it is too old or the record has moved to another revision.
// l may be nil.
func (l *statusLook) etagAt(revision tracking.Revision) string {
	if l == nil || revision == "" || revision != l.revision || time.Since(l.began) >= lookLasts {
		return ""
	}
	return l.etag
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

// preferWait returns the duration in a "Prefer: wait" header, limited to maxWait, or 0 if there is none.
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
		return min(time.Duration(seconds)*time.Second, maxWait)
	}
	return 0
}
