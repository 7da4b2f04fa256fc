package restart

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
)

// silent begins a request, and returns once it counts as slow. The channel gets the error that its client sees.
func (s *transferServer) silent(method, path string) <-chan error {
	s.Helper()
	r, err := http.NewRequestWithContext(s.Context(), method, s.url+path, nil)
	if err != nil {
		s.Fatal(err)
	}

	result := make(chan error, 1)
	go func() {
		resp, err := s.client.Do(r)
		if err == nil {
			_, err = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
		result <- err
	}()

	isSlow := func(r slowRequest) bool { return r.Path == path && r.Method == method }
	s.until(path+" is slow", func() bool { return slices.ContainsFunc(s.listSlowRequests(), isSlow) })
	return result
}

// endWait ends the wait for the requests that are awaited now, as BusyTimeout does.
func (s *transferServer) endWait() {
	s.awaited()
	s.patience.Waits = false
}

func TestWaitForASilentRequestHasALimit(t *testing.T) {
	s := newTransferServer(t, overHTTP1, Config{})
	s.silent(http.MethodGet, "/poll/secret")

	reason, until := s.control.SlowRequests(s.patience)
	if !strings.HasSuffix(reason, "in progress: GET /poll/") {
		t.Errorf("the restart waits because %q", reason)
	}
	if left := time.Until(until); left <= 0 || left > limits.SilentRequestWait {
		t.Errorf("the wait ends in %v", left)
	}

	// Move the beginning of the wait into the past.
	for id, since := range s.slow.awaitedSince {
		s.slow.awaitedSince[id] = since.Add(-limits.SilentRequestWait)
	}
	if plan := s.planSlowRequests(s.patience); len(plan.await) != 0 || len(plan.abort) != 1 {
		t.Errorf("after the limit, %d requests are awaited, and %d aborted", len(plan.await), len(plan.abort))
	}
}

// With this DrainBound, the drain ends only if it aborts the request. One handler hangs, one has sent its header, and
// one responds when its context ends.
func TestAwaitedReadIsAborted(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{overHTTP1, overHTTP2, overH2C} {
		for _, request := range []string{"GET /hang", "GET /flush-and-hang", "GET /poll/", "HEAD /poll/"} {
			t.Run(protocol+" "+request, func(t *testing.T) {
				s := newTransferServer(t, protocol, Config{DrainBound: forever, Quiet: 50 * time.Millisecond})
				s.patience.Report = new(socketcontrol.DrainReport)
				method, path, _ := strings.Cut(request, " ")
				result := s.silent(method, path)
				s.wantAwaited(request)

				s.endWait()
				if err := s.drainAsEngine(); err != nil {
					t.Fatal(err)
				}
				if <-result == nil {
					t.Error("the response looks complete")
				}
				aborted, _ := s.patience.Report.Result()
				if cut := s.restartCost().Counts.Cut; cut != 1 || !slices.Equal(aborted, []string{request}) {
					t.Errorf("%d requests are counted as cut, and %q are reported", cut, aborted)
				}
			})
		}
	}
}

// The read beside the write is not aborted in vain.
func TestAwaitedRequestFailsTheDrainBeforeItsPause(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		method     string
		closeAfter time.Duration
	}{
		"a write":           {method: http.MethodPost},
		"a read with Never": {method: http.MethodGet, closeAfter: Never},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTransferServer(t, overHTTP2, Config{DrainBound: forever, CloseAfter: c.closeAfter})
			s.request("/hang")
			s.silent(c.method, "/poll/secret")
			draining := s.control.Draining()

			s.endWait()
			err := s.drainAsEngine()
			if err == nil || !strings.Contains(err.Error(), c.method+" /poll/ ") || strings.Contains(err.Error(), "secret") {
				t.Errorf("the drain ends with %v", err)
			}
			if isClosed(draining) || !s.serves("/hang") {
				t.Errorf("accepting has paused: %v; the read continues: %v", isClosed(draining), s.serves("/hang"))
			}
		})
	}
}

func TestSilentRequestsAreCutWithoutAWait(t *testing.T) {
	s := newTransferServer(t, overHTTP2, Config{DrainBound: forever, Quiet: 50 * time.Millisecond})
	s.patience.CutsSilent = true
	stopDownload := s.transfer("/lines/a")
	result := s.silent(http.MethodPost, "/hang")
	s.wantAwaited("is in progress: GET /lines/a")

	stopDownload()
	if err := s.drainAsEngine(); err != nil || <-result == nil {
		t.Errorf("the drain ends with %v, or the response looks complete", err)
	}
}

// A later request is left to the drain, which aborts it in the end only if it is a read.
func TestOverlappingPollsDoNotProlongTheWait(t *testing.T) {
	t.Parallel()
	for method, drains := range map[string]bool{http.MethodGet: true, http.MethodPost: false} {
		t.Run(method, func(t *testing.T) {
			s := newTransferServer(t, overHTTP1, Config{DrainBound: 100 * time.Millisecond})
			stopFirst := s.request("/poll/first")
			s.until("the first poll is awaited", func() bool { return s.awaited() != "" })

			s.silent(method, "/poll/second")
			s.wantAwaited("is in progress: GET /poll/")
			stopFirst()
			s.wantAwaited("")

			if err := s.drainAsEngine(); (err == nil) != drains || s.serves("/poll/second") == drains {
				t.Errorf("the drain ends with %v; the poll continues: %v", err, s.serves("/poll/second"))
			}

			s.patience.Began = time.Now() // the operator tries again
			if awaited := s.awaited() != ""; awaited == drains {
				t.Errorf("the next attempt waits: %v", awaited)
			}
		})
	}
}

func TestOnlySilentRequestsThatIgnoreDrainingAreAwaited(t *testing.T) {
	t.Parallel()
	nothing := func(context.Context) error { return nil }
	for name, pause := range map[string]func(*transferServer, context.Context) error{
		"exec": func(s *transferServer, _ context.Context) error { return s.drainAsEngine() },
		"hand-over with Release": func(s *transferServer, ctx context.Context) error {
			return s.HandOver(HandOverConfig{Release: nothing, Reacquire: nothing}).Control.CheckRequests(ctx, false)
		},
		"shutdown": func(s *transferServer, ctx context.Context) error { return s.control.CheckRequests(ctx, true) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newTransferServer(t, overHTTP1, Config{DrainBound: forever})
			s.request("/hang")
			result := s.silent(http.MethodPost, "/poll-until-drain")
			s.wantAwaited("")

			err := pause(s, socketcontrol.WithPatience(t.Context(), s.patience))
			if !errors.Is(err, socketcontrol.ErrWaitFirst) || s.paused.Load() {
				t.Fatalf("the trial ends with %v; accepting is paused: %v", err, s.paused.Load())
			}
			if err := <-result; err != nil {
				t.Error(err)
			}
			s.wantAwaited("is in progress: GET /hang")
		})
	}
}

// Like the handler of an "update now" button, the request has begun just before the drain.
func TestRequestThatBecomesSlowCausesNoPause(t *testing.T) {
	s := newTransferServer(t, overHTTP2, Config{})
	s.request("/read-and-hang")

	err := s.control.CheckRequests(socketcontrol.WithPatience(t.Context(), s.patience), false)
	if !errors.Is(err, socketcontrol.ErrWaitFirst) {
		t.Errorf("the check ends with %v", err)
	}
}

func TestReadIsAbortedBeforeAShutdown(t *testing.T) {
	s := newTransferServer(t, overHTTP1, Config{})
	result := s.silent(http.MethodGet, "/hang")
	s.endWait()

	err := s.control.CheckRequests(socketcontrol.WithPatience(t.Context(), s.patience), true)
	if err != nil || <-result == nil {
		t.Errorf("the check ends with %v, or the response looks complete", err)
	}
}

// The server could not accept again, so giving up would leave it down.
func TestDrainContinuesAfterTheApplicationHasShutDown(t *testing.T) {
	s := newTransferServer(t, overHTTP1, Config{DrainBound: 2 * reactionTime})
	s.silent(http.MethodGet, "/hang")
	draining := s.Draining()
	go func() {
		<-draining
		s.servers[0].Shutdown(t.Context())
	}()

	if err := s.drainAsEngine(); err != nil {
		t.Error(err)
	}
}

// The server's Shutdown would wait for ever for a handler that hangs, although its request was aborted.
func TestAbortedHandlerDoesNotDelayTheStop(t *testing.T) {
	s := newTransferServer(t, overHTTP1, Config{DrainBound: forever})
	s.silent(http.MethodGet, "/hang")
	s.endWait()
	if err := s.drainAsEngine(); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := s.control.StopServer(ctx, s.servers[0].Shutdown); err != nil {
		t.Error(err)
	}
}
