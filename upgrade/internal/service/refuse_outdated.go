package service

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// After a start, a member does not know yet whether it is outdated. Refusing requests then would fail the clients that
// have waited through every restart, so they wait a little longer.
const (
	holdWhileJoining = 10 * time.Second
	holdPoll         = 10 * time.Millisecond
)

// RefuseOutdated returns a handler that calls next only while this binary may use the data of its fleet. The library's
// own routes stay available if they are registered on next, or if isAPI, which may be nil, recognizes them.
func (s *Service) RefuseOutdated(next http.Handler, isAPI func(*http.Request) bool) http.Handler {
	if next == nil {
		next = http.DefaultServeMux
	}
	s.refusesOutdated.Store(true)

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.admits(next, isAPI, w, r) {
			next.ServeHTTP(w, r)
		}
	})
}

// refuseOutdatedByDefault applies RefuseOutdated to all HTTP servers of a fleet member, except for their probes and
// metrics. An application that calls RefuseOutdated has chosen its routes itself.
func (r *running) refuseOutdatedByDefault() {
	sockets := r.c.control()
	if !r.refusesOutdated.Load() {
		sockets.FilterRequests(func(next http.Handler, w http.ResponseWriter, request *http.Request) bool {
			return traffic.HasProbePath(request) || r.admits(next, r.app.IsLibraryRoute, w, request)
		})
	}

	// Call Outdated once, or a check would warn that it is unused until the first request.
	if r.refusesOutdated.Load() || sockets.ServesHTTP() {
		r.c.Started.Outdated()
	}
}

// admits reports whether next may serve r now, and otherwise sends the refusal. See RefuseOutdated for isAPI.
func (s *Service) admits(next http.Handler, isAPI func(*http.Request) bool, w http.ResponseWriter, r *http.Request) bool {
	gate := s.dataGate.Load()
	if gate != nil && !gate.started.Outdated() {
		return true
	}

	nextMux, _ := next.(*http.ServeMux)
	if routesToLibrary(nextMux, r) || (isAPI != nil && isAPI(r)) {
		return true
	}

	refusal := "starting"
	if gate != nil {
		refusal = gate.await(r.Context())
	}
	if refusal == "" {
		return true
	}

	traffic.Ignore(r.Context()) // these failures would make a poor baseline for the next release
	w.Header().Set("Retry-After", "1")
	respondWithWord(w, http.StatusServiceUnavailable, refusal)
	return false
}

// routesToLibrary reports whether mux, which may be nil, passes r to the health route or the upgrade API.
func routesToLibrary(mux *http.ServeMux, r *http.Request) bool {
	if mux == nil {
		return false
	}
	handler, _ := mux.Handler(r)
	switch handler.(type) {
	case healthRoute, *httpapi.Handler:
		return true
	}
	return false
}

// A dataGate knows whether a running server may use the data of its fleet.
type dataGate struct {
	started   *upgrade.Started
	engine    *upgrade.Orchestrator
	holdUntil time.Time // until then, requests wait for the fleet's first response
}

// await returns "" once the binary may use the data. Otherwise it returns the body of the refusal.
func (g *dataGate) await(ctx context.Context) (refusal string) {
	for g.started.Outdated() {
		if g.knownOutdated(ctx) {
			return "outdated"
		}
		if time.Now().After(g.holdUntil) || wait.For(ctx, holdPoll) != nil {
			return "not ready"
		}
	}
	return ""
}

// knownOutdated reports whether the fleet has ruled this binary out, as opposed to not having responded.
func (g *dataGate) knownOutdated(ctx context.Context) bool {
	var refusal *upgrade.Refusal
	return errors.As(g.engine.Healthy(ctx), &refusal) && refusal.Reason == reasons.Outdated
}
