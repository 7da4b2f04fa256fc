package httpapi_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// A slow is an Upgrader whose reads take time, as in a cluster, and are counted. Its checks
// end when checked is closed.
type slow struct {
	*fake
	takes         atomic.Int64 // a time.Duration
	reads, checks atomic.Int64
	checked       chan struct{}
}

func newSlow() *slow {
	s := &slow{fake: staged(), checked: make(chan struct{})}
	s.takes.Store(int64(time.Millisecond))
	return s
}

// late returns the result of read after the configured delay.
func late[T any](ctx context.Context, s *slow, read func(context.Context) (T, error)) (T, error) {
	s.reads.Add(1)
	v, err := read(ctx)
	select {
	case <-time.After(time.Duration(s.takes.Load())):
		return v, err
	case <-ctx.Done():
		return v, ctx.Err()
	}
}

func (s *slow) Status(ctx context.Context) (upgrade.Status, error) {
	return late(ctx, s, s.fake.Status)
}
func (s *slow) Record(ctx context.Context) (runstate.Run, error) { return late(ctx, s, s.fake.Record) }

func (s *slow) History(ctx context.Context) ([]tracking.Ending, error) {
	r, err := s.Record(ctx)
	return []tracking.Ending{{Text: string(r.Status)}}, err
}

func (s *slow) Check(context.Context, api.CheckOptions) (api.CheckReport, error) {
	s.checks.Add(1)
	<-s.checked
	return api.CheckReport{}, nil
}

func (s *slow) Plan(ctx context.Context, o api.CheckOptions) (api.PlanReport, error) {
	_, err := s.Check(ctx, o)
	return api.PlanReport{}, err
}

// handler treats requests with "Who: viewer" as read-only, and permits everything to all others.
func (s *slow) handler(t *testing.T) http.Handler {
	return handler(t, httpapi.Config{Upgrader: s, Authorize: func(r *http.Request, right httpapi.Right) error {
		if r.Header.Get("Who") == "viewer" && right != httpapi.RightStatus {
			return errors.New("you may look")
		}
		return nil
	}})
}

// crowd sends n requests at once. The returned function waits for them, and counts their statuses.
func crowd(h http.Handler, n int, method, path string, header ...string) func() string {
	var all sync.WaitGroup
	var mu sync.Mutex
	codes := map[int]int{}
	for range n {
		all.Go(func() {
			code := do(h, method, path, "", header...).StatusCode
			mu.Lock()
			defer mu.Unlock()
			codes[code]++
		})
	}
	synctest.Wait()
	return func() string {
		all.Wait()
		return fmt.Sprint(codes)
	}
}

// On every route that waits, each of the two groups has its limit, and a crowd costs no more
// reads than two callers.
func TestManyWait(t *testing.T) {
	paths := []string{statusPath, statusPath + "?view=2", profilePath, profilePath + "/params", profilePath + "/params/status",
		"/api/v3/profiles", "/api/v3/system/upgrade/history"}
	for _, path := range paths {
		t.Run(path, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSlow()
				h := s.handler(t)
				tag := do(h, "GET", path, "").Header.Get("ETag")
				var crowds []func() string
				for _, who := range []string{"viewer", "operator"} {
					waits := []string{"Who", who, "If-None-Match", tag, "Prefer", "wait=60"}
					crowds = append(crowds, crowd(h, httpapi.MaxWaiting, "GET", path, waits...))
					r := do(h, "GET", path, "", waits...)
					if body := text(t, r); r.StatusCode != 429 || r.Header.Get("Retry-After") != "1" ||
						!strings.Contains(body, `"Reason":"TooManyWaiting"`) {
						t.Errorf("one %s too many: %s, %v, %s", who, r.Status, r.Header, body)
					}
					if r := do(h, "GET", path, "", "Who", who, "If-None-Match", `"old"`, "Prefer", "wait=60"); r.StatusCode != 200 {
						t.Errorf("a %s who has missed a change: %s", who, r.Status)
					}
					if r := do(h, "GET", path, "", "Who", who, "If-None-Match", tag); r.StatusCode != 304 {
						t.Errorf("a %s who does not wait: %s", who, r.Status)
					}
				}
				s.reads.Store(0)
				s.set("begun", func(r *runstate.Run) { r.Status = tracking.Working })
				for _, codes := range crowds {
					if got, want := codes(), fmt.Sprint(map[int]int{200: httpapi.MaxWaiting}); got != want {
						t.Errorf("answers: %s, want %s", got, want)
					}
				}
				if n := s.reads.Load(); n > 4 {
					t.Errorf("one change cost %d reads", n)
				}
				if r, _ := poll(h, path, "wait=1"); r.StatusCode != 304 {
					t.Errorf("after all have left: %s", r.Status)
				}
			})
		})
	}
}

// Viewers who ask without a pause cost ten reads a second.
func TestViewersArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlow()
		h, end := s.handler(t), time.Now().Add(time.Second)
		var all sync.WaitGroup
		for range 5 {
			all.Go(func() {
				for time.Now().Before(end) {
					do(h, "GET", statusPath+"?view=2", "", "Who", "viewer")
				}
			})
		}
		all.Wait()
		if n := s.reads.Load(); n > 11 {
			t.Errorf("%d reads", n)
		}
	})
}

// A read that began earlier is not shared, and blocks no caller if it hangs.
func TestSharedReadIsFresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlow()
		h := s.handler(t)
		s.takes.Store(int64(time.Hour))
		defer crowd(h, 1, "GET", statusPath)()
		s.takes.Store(0)
		s.set("begun", func(r *runstate.Run) { r.Status = tracking.Working })
		began := time.Now()
		if got := text(t, do(h, "GET", statusPath, "")); !strings.Contains(got, "working") || time.Since(began) > time.Second {
			t.Errorf("after %v: %s", time.Since(began), got)
		}
	})
}

// If the caller that performs a shared read is cancelled before or during it, the others still get a result.
func TestSharedReadOutlivesItsCaller(t *testing.T) {
	for _, stays := range []time.Duration{time.Millisecond, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s := newSlow()
			h := s.handler(t)
			s.takes.Store(int64(time.Minute))
			defer crowd(h, 1, "GET", statusPath)()
			ctx, cancel := context.WithTimeout(t.Context(), stays)
			defer cancel()
			go h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", statusPath, nil))
			synctest.Wait()
			if got := crowd(h, 3, "GET", statusPath)(); got != "map[200:3]" {
				t.Errorf("it leaves after %v: %s", stays, got)
			}
		})
	}
}

// The checks and plans of viewers do not lock out operators and members.
func TestManyCheck(t *testing.T) {
	for _, route := range []string{"check", "plan"} {
		synctest.Test(t, func(t *testing.T) {
			s := newSlow()
			h, path := s.handler(t), "/api/v3/system/upgrade/"
			viewers := crowd(h, 20, "GET", path+route, "Who", "viewer")
			if n := s.checks.Swap(0); n != 2 {
				t.Errorf("%s: %d of viewers run at once", route, n)
			}
			operator, member := crowd(h, 1, "GET", path+route), crowd(h, 1, "POST", path+"peer/check")
			if n := s.checks.Load(); n != 2 {
				t.Errorf("%s: %d run of an operator and a member", route, n)
			}
			close(s.checked)
			if got := viewers() + operator() + member(); got != "map[200:16 429:4]map[200:1]map[200:1]" {
				t.Errorf("%s: %s", route, got)
			}
		})
	}
}

// A watch whose long polls are refused backs off, reports no outage, and follows the run to its end.
func TestWatchAboveTheLongPollLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlow()
		h := s.handler(t)
		// This tag always matches, so the requests keep waiting.
		defer crowd(h, httpapi.MaxWaiting, "GET", statusPath, "If-None-Match", "*", "Prefer", "wait=60")()
		refused := 0
		cl := client(t, httpapi.ClientConfig{Servers: []string{"http://a"}, HTTP: &http.Client{
			Transport: trips(func(r *http.Request) (*http.Response, error) {
				w := httptest.NewRecorder()
				if h.ServeHTTP(w, r); w.Code == 429 {
					refused++
				}
				return w.Result(), nil
			})}})
		time.AfterFunc(10*time.Second, func() { s.set("done", func(r *runstate.Run) { r.Status = tracking.Finished }) })
		var got []string
		for e, err := range cl.Watch(t.Context(), httpapi.WatchOptions{}) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, describeEvent(e))
		}
		if all := strings.Join(got, " "); all != "1:staged rev1:staged 2:done rev2:finished end" || refused == 0 || refused > 10 {
			t.Errorf("refused %d times: %s", refused, all)
		}
	})
}

// A read-only request is retried after a 429 from any source.
func TestClientAsksAgainWhenBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy := status(429, "{}")
		s := &script{steps: []step{busy, status(200, "{}"), busy, statusStep(6, "finished", "r1", 0, 1, 0), busy}}
		cl := client(t, httpapi.ClientConfig{Servers: []string{"http://a"}, HTTP: &http.Client{Transport: s}})
		if _, err := cl.Check(t.Context(), api.CheckOptions{}); err != nil {
			t.Fatal("check:", err)
		}
		for _, err := range cl.Watch(t.Context(), httpapi.WatchOptions{}) {
			if err != nil {
				t.Fatal("watch:", err)
			}
		}
		var no *upgrade.Refusal
		if err := cl.Pause(t.Context()); !errors.As(err, &no) || no.Kind != upgrade.Busy {
			t.Errorf("pause: %v", err)
		}
	})
}

// A page whose long poll is refused retries after a pause, and reports no outage.
func TestPageAboveTheLongPollLimit(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	status := pageStates()["staged"]
	for i := range status.Members {
		status.Members[i].URL = "" // prevent failover
	}
	f := newShown(status)
	h := handler(t, pageConfig(func(c *httpapi.Config) { c.Upgrader = f }))
	var refused atomic.Bool
	var once sync.Once
	again, goOn := make(chan struct{}), make(chan struct{})
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Prefer") != "" {
			refused.Store(true)
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		if refused.Load() && r.URL.Path == statusPath {
			once.Do(func() { close(again); <-goOn })
		}
		h.ServeHTTP(w, r)
	}))
	b := browser(t)
	b.Open(s.URL + pageAt)
	<-again
	if text := b.Text(); !strings.Contains(text, "Connected to m1") {
		t.Errorf("after a 429 it says\n%s", text)
	}
	status.Run = &api.StatusRun{ID: "r2", Kind: "upgrade", From: "1.0.0", To: "1.2.0"}
	f.show(status)
	close(goOn)
	b.AwaitText("1.2.0")
}
