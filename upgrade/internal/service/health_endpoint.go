package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/lameduck"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade"
)

// defaultHealthDelay is the default of HealthDelay. It suits a load balancer that checks every second, and removes a
// server after two failures.
const defaultHealthDelay = 3 * time.Second

// A warning makes the health route fail ahead of a drain or shutdown, so that the load balancer can react.
type warning struct {
	mu    sync.Mutex
	count int       // calls of begin that have not ended
	since time.Time // when the route began to fail
}

// begin makes the health route fail until end is called, so that the load balancer stops sending clients. until is the
// time at which it will have failed for delay.
func (w *warning) begin(delay time.Duration) (until time.Time, end func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.count++
	if w.count == 1 {
		w.since = time.Now()
	}
	return w.since.Add(delay), sync.OnceFunc(func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.count--
	})
}

// active reports whether the health route must fail because a drain or shutdown is imminent or in progress.
func (w *warning) active() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.count > 0
}

// healthDelay returns how long the health route fails before clients are affected.
func (c *Config) healthDelay() time.Duration {
	return max(0, cmp.Or(c.HealthDelay, defaultHealthDelay))
}

// warnBeforeDrain wraps u.Drain so that the health route fails for HealthDelay before the server stops accepting, which
// warns the load balancer.
func (s *Service) warnBeforeDrain(c *Config, u *upgrade.Config) {
	delay := c.healthDelay()
	drain := u.Drain
	libraryDrains := c.Upgrade.Drain == nil && s.data == nil // neither the application nor a data copy adds a hook
	u.DrainTimeout = cmp.Or(u.DrainTimeout, 30*time.Second) + delay

	u.Drain = func(ctx context.Context) (func(), error) {
		until, endWarning := s.warning.begin(delay)
		if cutoff.AfterHang(ctx) { // clients are not served meanwhile, so the delay would only prolong the outage
			until = time.Now()
		}
		if c.HealthDelay == 0 && lameduck.IsOnlyMember(ctx) { // the load balancer could only reject the clients
			until = time.Now()
		}

		// The library's own drain starts at once. Until the warning ends, that drain keeps serving, and asks clients to
		// disconnect.
		if libraryDrains {
			warning, cancel := context.WithDeadline(context.Background(), until)
			defer cancel()
			return drainWithCleanup(lameduck.Prolong(ctx, warning.Done()), drain, endWarning)
		}

		// Any other drain starts after the delay.
		if err := wait.For(ctx, time.Until(until)); err != nil {
			endWarning()
			return nil, err
		}
		return drainWithCleanup(ctx, drain, endWarning)
	}
}

// withWarning returns a context for the engine, through which a drain makes the health route fail ahead of the shutdown.
// HealthDelay then has passed before the member may be stopped, and the shutdown does not wait for it again.
func (r *running) withWarning(ctx context.Context) context.Context {
	if !r.hasHealthRoute.Load() {
		return ctx
	}
	return lameduck.WithWarning(ctx, func() (time.Time, func()) { return r.warning.begin(r.c.healthDelay()) })
}

// Health returns the health route for a load balancer. Call it before Run. It responds only with fixed words, because
// it is unauthenticated.
func (s *Service) Health() http.Handler {
	s.hasHealthRoute.Store(true)
	return healthRoute{service: s}
}

// A healthRoute is the handler that Health returns. RefuseOutdated recognizes it by its type.
type healthRoute struct{ service *Service }

func (h healthRoute) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	traffic.HealthCheck(r.Context())
	status, word := h.service.checkHealth(r.Context())
	respondWithWord(w, status, word)
}

// respondWithWord sends a response that no cache may keep.
func respondWithWord(w http.ResponseWriter, status int, word string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	fmt.Fprintln(w, word)
}

// checkHealth returns the status and body of the health route.
func (s *Service) checkHealth(ctx context.Context) (status int, word string) {
	engine := s.engine.Load()
	if engine == nil {
		return http.StatusServiceUnavailable, "starting"
	}
	if s.warning.active() {
		return http.StatusServiceUnavailable, "draining"
	}
	return s.healthResponse(engine.Healthy(ctx))
}

// healthResponse maps the result of Orchestrator.Healthy to the status and body of the health route.
func (s *Service) healthResponse(unhealthy error) (status int, word string) {
	if unhealthy == nil {
		return http.StatusOK, "ok"
	}

	if refusal, ok := errors.AsType[*upgrade.Refusal](unhealthy); ok {
		switch refusal.Reason {
		case reasons.Outdated:
			return http.StatusServiceUnavailable, "outdated"
		case reasons.CatchingUp:
			if s.servesBehind.Load() { // the application has chosen to serve its local state
				return http.StatusOK, "ok"
			}
			return http.StatusServiceUnavailable, "catching up"
		}
	}
	return http.StatusServiceUnavailable, "not ready"
}

// InHealthDelay reports whether a server that is shutting down must keep serving until its load balancer has reacted.
// It calls begin only to learn when the health route will have failed for long enough.
func (s *Service) InHealthDelay(c *Config) bool {
	until, end := s.warning.begin(c.healthDelay())
	defer end()
	return s.hasHealthRoute.Load() && time.Now().Before(until)
}

// warnAtShutdown makes the health route fail as soon as a shutdown is requested (asked is done), so that the load
// balancer can react. await then sleeps for the rest of HealthDelay, which a drain may already have used up.
func (r *running) warnAtShutdown(asked context.Context) (await func()) {
	until := sync.OnceValue(func() time.Time {
		until, _ := r.warning.begin(r.c.healthDelay())
		return until
	})
	stop := context.AfterFunc(asked, func() { until() })
	return func() {
		stop()
		if asked.Err() != nil && r.hasHealthRoute.Load() {
			time.Sleep(time.Until(until()))
		}
	}
}
