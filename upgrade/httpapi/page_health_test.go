package httpapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// idleAt returns a healthy cluster without a run, whose members have the given addresses, or none.
func idleAt(urls ...string) upgrade.Status {
	status := pageStates()["none"]
	for i := range status.Members {
		status.Members[i].URL = ""
	}
	for i, url := range urls {
		status.Members[i].URL = url
	}
	return status
}

// change edits the status without a new revision, as a member does by stopping.
func (f *pageFake) change(edit func(*upgrade.Status)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.status.Members = slices.Clone(f.status.Members)
	edit(&f.status)
	f.status = withDerivedFields(f.status)
}

func TestStatusETagCoversHealth(t *testing.T) {
	for name, edit := range map[string]func(*upgrade.Status){
		"stopped":      func(s *upgrade.Status) { s.Members[1].Healthy = false },
		"not serving":  func(s *upgrade.Status) { s.Members[1].NotServing = "ServerNotReady" },
		"replaced":     func(s *upgrade.Status) { s.Members[1].Version = "2.0.0" },
		"damaged":      func(s *upgrade.Status) { s.Members[1].Damaged = "its state differs" },
		"left a fleet": func(s *upgrade.Status) { s.Members = s.Members[:2] },
	} {
		f := newShown(idleAt())
		h := showing(t, f)
		tag := do(h, "GET", statusPath+"?view=2", "").Header.Get("ETag")
		f.change(edit)
		if r := do(h, "GET", statusPath+"?view=2", "", "If-None-Match", tag); r.StatusCode != http.StatusOK {
			t.Errorf("%s: %s", name, r.Status)
		}
	}
}

// Pages that poll at different moments cost one read a second, and none misses a change of the record.
func TestOpenPagesShareTheirReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlow()
		h := s.handler(t)
		const path = statusPath + "?view=2"
		waits := []string{"If-None-Match", do(h, "GET", path, "").Header.Get("ETag"), "Prefer", "wait=2"}
		s.reads.Store(0)

		var pages []func() string
		for range 200 {
			pages = append(pages, crowd(h, 1, "GET", path, waits...))
			time.Sleep(10 * time.Millisecond)
		}
		if reads := s.reads.Load(); reads != 2 {
			t.Errorf("200 polls in two seconds have made %d reads, want 2", reads)
		}
		for _, page := range pages {
			page()
		}

		waiting := crowd(h, 1, "GET", path, waits...)
		time.Sleep(10 * time.Millisecond)
		s.set("", func(*runstate.Run) {})
		late := crowd(h, 1, "GET", path, waits...)
		if got := waiting() + late(); got != "map[200:1]map[200:1]" {
			t.Errorf("after a change, the responses are %s", got)
		}
	})
}

// asVersion070 returns h as version 0.7.0 serves it: without health in the ETag, and without the preview of a rollback.
func asVersion070(t *testing.T, h http.Handler) http.Handler {
	h = editingStatus(t, h, func(status map[string]any) { delete(status, "etag_covers_health") })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("If-None-Match") != "" {
			r.Header.Set("If-None-Match", "*")
		}
		r.URL.Path = strings.Replace(r.URL.Path, "rollback/plan", "unknown", 1)
		h.ServeHTTP(w, r)
	})
}

// A member stops, which writes nothing to the record.
func TestPageShowsAStoppedMember(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"current", "0.7.0"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			f := newShown(idleAt())
			h := showing(t, f)
			if version == "0.7.0" {
				h = asVersion070(t, h)
			}

			// The member stops as a poll ends. Counting the polls that follow needs no clock.
			var polls, longestWait atomic.Int32
			b := openPage(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				h.ServeHTTP(w, r)
				var wait int32
				if _, err := fmt.Sscanf(r.Header.Get("Prefer"), "wait=%d", &wait); err != nil {
					return
				}
				longestWait.Store(max(longestWait.Load(), wait))
				if polls.Add(1) == 1 {
					f.change(func(s *upgrade.Status) { s.Members[1].Healthy = false })
				}
			}))
			b.AwaitText("m2 is not responding", "2 of 3 members are serving")
			if polls.Load() > 3 || longestWait.Load() > 2 || b.Tone() != "bad" {
				t.Errorf("the tone is %s after %d polls of up to %d s", b.Tone(), polls.Load(), longestWait.Load())
			}
			if got := mainButton(b); got != "none" {
				t.Errorf("the page urges %q, although the member only has to be started", got)
			}
		})
	}
}

// A page that hears nothing is not green, and says how old its status is.
func TestPageShowsItsAge(t *testing.T) {
	t.Parallel()
	h := showing(t, newShown(idleAt()))
	var frozen atomic.Bool
	b := openPage(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if frozen.Load() {
			<-r.Context().Done()
		}
		h.ServeHTTP(w, r)
	}))
	b.Await("document.title.startsWith('✓')")

	hide := func(hidden string) string {
		return browsertest.Eval[string](b, `Object.defineProperty(document, 'hidden', { value: `+hidden+`, configurable: true })
			.dispatchEvent(new Event('visibilitychange')) && document.title`)
	}
	if title := hide("true"); !strings.HasPrefix(title, "Not updated since ") {
		t.Errorf("a hidden tab has the title %q", title)
	}

	frozen.Store(true)
	hide("false")
	b.Await("$('hero').dataset.tone !== 'good'")
	if text := b.Text(); !regexp.MustCompile(`What you see is \d+ s old`).MatchString(text) || strings.Contains(text, "are serving") {
		t.Errorf("the page says\n%s", text)
	}
	b.SaveScreenshot("frozen")
}

// A pair is the page's own server, m1, and the member m2, to which it can fail over.
type pair struct {
	own, other *httptest.Server
	otherFake  *pageFake
}

// startPair starts both members. start starts m2, and configure may change its settings.
func startPair(t *testing.T, start func(*httptest.Server), configure func(*httpapi.Config)) *pair {
	p := &pair{own: httptest.NewUnstartedServer(nil), otherFake: newShown(idleAt())}
	p.other = httptest.NewUnstartedServer(handler(t, pageConfig(func(c *httpapi.Config) {
		c.Upgrader = p.otherFake
		c.Origins = []string{"http://" + p.own.Listener.Addr().String()}
		configure(c)
	})))
	start(p.other)
	t.Cleanup(p.other.Close)

	p.own.Config.Handler = handler(t, pageConfig(func(c *httpapi.Config) {
		c.Upgrader = newShown(idleAt("", p.other.URL))
		c.Origins = []string{p.other.URL}
	}))
	p.own.Start()
	t.Cleanup(p.own.Close)

	seenByOther := idleAt("", p.other.URL)
	seenByOther.ObservedBy = "m2"
	seenByOther.Members[0].Healthy = false
	p.otherFake.show(seenByOther)
	return p
}

// stopServer makes s unreachable.
func stopServer(s *httptest.Server) {
	s.Listener.Close()
	s.CloseClientConnections()
}

// The login expires while the page uses another member.
func TestPageAsksForALoginAfterFailover(t *testing.T) {
	t.Parallel()
	var token atomic.Value
	token.Store("")
	p := startPair(t, (*httptest.Server).Start, func(c *httpapi.Config) {
		c.Authorize = func(r *http.Request, _ httpapi.Right) error {
			if r.Header.Get("Authorization") != token.Load() {
				return fmt.Errorf("the token has expired: %w", httpapi.ErrUnauthenticated)
			}
			return nil
		}
	})
	b := browser(t)
	b.Size(320, 640, false)
	b.Open(p.own.URL + pageAt)
	b.AwaitText("Connected to m1")
	stopServer(p.own)
	b.AwaitText("Connected to m2, while m1 is unreachable")

	token.Store("Bearer fresh")
	b.AwaitText("m1 is unreachable, and m2 asks you to log in")
	if text := b.Text(); strings.Contains(text, "no response") {
		t.Errorf("m2 has responded, and the page says\n%s", text)
	}
	b.Type("#secret", "stale")
	b.Click("Log in")
	b.AwaitText("The token has expired")
	b.Type("#secret", "fresh")
	b.Click("Log in")
	b.AwaitText("Connected to m2, while m1 is unreachable")
	if browsertest.Eval[bool](b, "$('source').scrollWidth > $('source').clientWidth") {
		t.Error("a phone cuts off which member is unreachable")
	}
	b.SaveScreenshot("failover-phone")

	// The page's own server is still down, so a reload would end on the browser's error page.
	b.Click("Log out")
	b.AwaitText("No response")
	if left := browsertest.Eval[string](b, "document.title + document.querySelector('main').textContent"); strings.Contains(left, "1.1.0") {
		t.Errorf("after logging out, the page has\n%s", left)
	}
	quiet(t, b)
}

// The browser refuses the other member's certificate, which looks to a script like an outage.
func TestPageFailsOverToAnUntrustedMember(t *testing.T) {
	t.Parallel()
	p := startPair(t, (*httptest.Server).StartTLS, func(*httpapi.Config) {})
	b := browser(t)
	b.Open(p.own.URL + pageAt)
	b.AwaitText("Connected to m1")
	stopServer(p.own)

	b.AwaitText("No response from m1", "cannot reach m2 either", "may not trust the certificate")
	if link := browsertest.Eval[string](b, "document.querySelector('#advice a').href"); link != p.other.URL+pageAt {
		t.Errorf("the link is %s", link)
	}
	if n := strings.Count(b.Text(), "✕ no response"); n != 1 {
		t.Errorf("%d members are shown as down, want only m1", n)
	}
	look(t, b, "untrusted", func(string) {})
	quiet(t, b) // the page's own policy has not blocked the request
}
