package httpapi_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// hangingServers is a transport that delays the responses of some servers, and records all requests.
type hangingServers struct {
	mu    sync.Mutex
	hangs map[string]time.Duration // by host
	asked []string
}

func (d *hangingServers) RoundTrip(r *http.Request) (*http.Response, error) {
	d.mu.Lock()
	d.asked = append(d.asked, r.URL.Host+" "+r.Method)
	hangs := d.hangs[r.URL.Host]
	d.mu.Unlock()
	select {
	case <-time.After(hangs):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	body := `{"status":"working","observed_by":"` + r.URL.Host + `"}`
	return reply(r, http.StatusOK, body), nil
}

// client returns a Client for the servers a, b and c, and a record of its Silent callbacks.
func (d *hangingServers) client(t *testing.T) (c *httpapi.Client, silent *[]string) {
	silent = new([]string)
	return client(t, httpapi.ClientConfig{Servers: []string{"http://a", "http://b", "http://c"}, HTTP: &http.Client{Transport: d},
		Silent: func(server, next string) { *silent = append(*silent, server+" "+next) }}), silent
}

func (d *hangingServers) requestLog() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return strings.Join(d.asked, ", ")
}

// A server that accepts the connection but hangs does not block a read.
func TestReadFailsOverFromAHungServer(t *testing.T) {
	const ever = time.Hour
	for _, c := range []struct {
		name   string
		hangs  map[string]time.Duration
		limit  time.Duration // the caller's timeout
		from   string
		within time.Duration
		silent string
	}{
		{"nobody hangs", nil, 0, "a", 0, ""},
		{"the first", map[string]time.Duration{"a": ever}, 0, "b", 5 * time.Second, "http://a http://b"},
		{"two of three", map[string]time.Duration{"a": ever, "b": ever}, 0, "c", 10 * time.Second, "http://a http://b, http://b http://c"},
		{"one is only slow", map[string]time.Duration{"a": 12 * time.Second, "b": ever, "c": ever}, 0, "a", 12 * time.Second, "http://a http://b, http://b http://c"},
		{"a caller in a hurry", map[string]time.Duration{"a": ever, "b": ever}, 2 * time.Second, "c", time.Second, "http://a http://b, http://b http://c"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &hangingServers{hangs: c.hangs}
				cl, silent := d.client(t)
				ctx := t.Context()
				if c.limit > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, c.limit)
					defer cancel()
				}
				began := time.Now()
				s, err := cl.Status(ctx)
				if took := time.Since(began); err != nil || s.ObservedBy != c.from || took > c.within {
					t.Errorf("%s answers after %v, not %s within %v: %v", s.ObservedBy, took, c.from, c.within, err)
				}
				if got := strings.Join(*silent, ", "); got != c.silent {
					t.Errorf("silent %q, want %q", got, c.silent)
				}
				// The server that responded is now preferred.
				d.asked = nil
				if _, err := cl.Status(t.Context()); err != nil || !strings.HasPrefix(d.requestLog(), c.from) {
					t.Errorf("asked %s next: %v", d.requestLog(), err)
				}
			})
		})
	}
}

// A state-changing request goes to a responsive server, and is not duplicated while that server may still execute it.
func TestChangesAreSentOnce(t *testing.T) {
	for name, call := range map[string]func(context.Context, *httpapi.Client) error{
		"POST run": func(ctx context.Context, c *httpapi.Client) error {
			_, err := c.Run(ctx, upgrade.StartOptions{})
			return err
		},
		"POST retry": func(ctx context.Context, c *httpapi.Client) error {
			_, err := c.Retry(ctx, api.RetryOptions{})
			return err
		},
		"POST rollback": func(ctx context.Context, c *httpapi.Client) error {
			_, err := c.Rollback(ctx, api.RollbackOptions{})
			return err
		},
		"POST commit":    func(ctx context.Context, c *httpapi.Client) error { return c.Commit(ctx) },
		"POST pause":     func(ctx context.Context, c *httpapi.Client) error { return c.Pause(ctx) },
		"POST resume":    func(ctx context.Context, c *httpapi.Client) error { return c.Resume(ctx) },
		"DELETE unstage": func(ctx context.Context, c *httpapi.Client) error { return c.Unstage(ctx) },
		"POST stage": func(ctx context.Context, c *httpapi.Client) error {
			_, err := c.Stage(ctx, strings.NewReader("abc"), 3, httpapi.UploadOptions{})
			return err
		},
	} {
		method, _, _ := strings.Cut(name, " ")
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &hangingServers{hangs: map[string]time.Duration{"a": time.Hour}}
				c, _ := d.client(t)
				if err := call(t.Context(), c); err != nil {
					t.Error(err)
				}
				if got, want := d.requestLog(), "a GET, b GET, b "+method; got != want {
					t.Errorf("asked %s, want %s", got, want)
				}
				if name == "POST stage" { // only the caller limits the time of an upload
					return
				}
				// It hangs right after it has answered.
				d.hangs["b"], d.asked = time.Hour, nil
				err := call(t.Context(), c)
				var no *upgrade.Refusal
				if !errors.As(err, &no) || no.Kind != upgrade.Unavailable || !strings.Contains(no.Remedy, "status") {
					t.Errorf("a change that nobody answered: %v", err)
				}
				if got, want := d.requestLog(), "b "+method; got != want {
					t.Errorf("asked %s, want %s", got, want)
				}
			})
		})
	}
}

// A watch leaves a server that hangs.
func TestWatchFailsOverFromAHungServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &hangingServers{hangs: map[string]time.Duration{}}
		c, _ := d.client(t)
		began := time.Time{}
		for e, err := range c.Watch(t.Context(), httpapi.WatchOptions{}) {
			if err != nil {
				t.Fatal(err)
			}
			if began.IsZero() {
				d.mu.Lock()
				d.hangs["a"] = time.Hour
				d.mu.Unlock()
				began = time.Now()
			}
			if e.Type == httpapi.EventBack {
				if took := time.Since(began); !strings.HasPrefix(e.Server, "http://b") || took > 15*time.Second {
					t.Errorf("goes on through %s after %v", e.Server, took)
				}
				return
			}
		}
	})
}
