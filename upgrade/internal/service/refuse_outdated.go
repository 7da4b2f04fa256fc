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
	nextMux, _ := next.(*http.ServeMux)
	s.refusesOutdated.Store(true)

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		gate := s.dataGate.Load()
		if gate != nil && !gate.started.Outdated() {
			next.ServeHTTP(w, r)
			return
		}

		forLibrary := routesToLibrary(nextMux, r) || (isAPI != nil && isAPI(r))
		if forLibrary {
			next.ServeHTTP(w, r)
			return
		}

		refusal := "starting"
		if gate != nil {
			refusal = gate.await(r.Context())
		}
		if refusal == "" {
			next.ServeHTTP(w, r)
			return
		}

		traffic.Ignore(r.Context()) // these failures would make a poor baseline for the next release
		w.Header().Set("Retry-After", "1")
		respondWithWord(w, http.StatusServiceUnavailable, refusal)
	})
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
