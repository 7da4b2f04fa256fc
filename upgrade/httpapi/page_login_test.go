package httpapi_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// A reload keeps the login, also after a restart of the server. The browser's share is useless without the
// server's, and logging out removes both.
func TestPageKeepsTheLogin(t *testing.T) {
	t.Parallel()
	const password = "pässword of the test"
	f := newShown(pageStates()["none"])
	var process atomic.Pointer[http.Handler]
	restart := func() {
		var h http.Handler = handler(t, pageConfig(func(c *httpapi.Config) {
			c.Upgrader = f
			c.Authorize = func(r *http.Request, _ httpapi.Right) error {
				if _, got, _ := r.BasicAuth(); got != password {
					return fmt.Errorf("wrong password: %w", httpapi.ErrUnauthenticated)
				}
				return nil
			}
		}))
		process.Store(&h)
	}
	restart()
	deposited, anonymous := make(chan string, 64), make(chan bool, 64)
	withdrawn := make(chan bool, 64)
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		(*process.Load()).ServeHTTP(w, r)
		if r.Method == http.MethodPost && r.URL.Path == pageAt+"login" {
			deposited <- r.Header.Get("Upgrade-Login")
		} else if r.Method == http.MethodDelete {
			withdrawn <- true
		} else if r.URL.Path == pageAt+"status" && r.Header.Get("Authorization") == "" {
			anonymous <- true
		}
	}))
	b := browser(t)
	b.Open(s.URL + pageAt)
	<-anonymous
	b.Click("Log in")
	if !browsertest.Eval[bool](b, "$('login').open && $('secret').validity.valueMissing && !login") {
		t.Error("an empty form was sent")
	}
	b.Type("#user", "admin")
	if text := b.Text(); strings.Contains(strings.ToLower(text), "wrong password") {
		t.Errorf("before the first attempt it says\n%s", text)
	}
	b.Type("#secret", "another")
	b.Click("Log in")
	b.AwaitText("Wrong password")
	b.Type("#secret", password)
	b.Click("Log in")
	<-deposited
	const everything = "JSON.stringify([sessionStorage, localStorage, document.cookie, location.href, $('secret').value])"
	stored := browsertest.Eval[string](b, everything+"+ atob(JSON.parse(Object.values(sessionStorage)[0]).pad)")
	for _, secret := range []string{password, "Basic", base64.StdEncoding.EncodeToString([]byte("admin:" + password))[:16]} {
		if strings.Contains(stored, secret) {
			t.Errorf("the browser has %q in %s", secret, stored)
		}
	}
	reload := func() {
		b.Open(s.URL + pageAt)
		b.AwaitText("All members run 1.1.0")
	}
	reload()
	<-deposited

	restart()
	restarted := pageStates()["none"]
	restarted.Members[0].Boot = "another"
	f.show(restarted)
	<-deposited
	reload()
	id := <-deposited

	b.Click("Log out")
	<-anonymous
	<-withdrawn
	if got := text(t, do(*process.Load(), "GET", pageAt+"login", "", "Upgrade-Login", id)); got != `{"share":null}` {
		t.Errorf("after logging out the server has %s", got)
	}
	b.AwaitText("Log in to see")
	if stored := browsertest.Eval[string](b, everything); strings.Contains(stored, "pad") || strings.Contains(b.Text(), "1.1.0") {
		t.Errorf("after logging out the browser has %s, and shows\n%s", stored, b.Text())
	}
	quiet(t, b)
}

// Storing a share requires a login and an ID that is too long to guess.
func TestLoginShareIsRefused(t *testing.T) {
	id := strings.Repeat("x", 32)
	h := handler(t, pageConfig(func(c *httpapi.Config) {
		c.Authorize = func(r *http.Request, _ httpapi.Right) error {
			if r.Header.Get("Authorization") == "" {
				return httpapi.ErrUnauthenticated
			}
			return nil
		}
	}))
	for _, c := range []struct {
		id, login, share string
		status           int
	}{
		{id, "", "QQ==", 401}, {"short", "Bearer t", "QQ==", 422}, {id, "Bearer t", strings.Repeat("QUFB", 5000), 413},
	} {
		r := do(h, "POST", pageAt+"login", `{"share":"`+c.share+`"}`, "Upgrade-Login", c.id, "Authorization", c.login)
		if r.StatusCode != c.status {
			t.Errorf("%.8s with %q: %s, want %d", c.id, c.login, r.Status, c.status)
		}
	}
	if got := text(t, do(h, "GET", pageAt+"login", "", "Upgrade-Login", id)); got != `{"share":null}` {
		t.Errorf("the server has kept %s", got)
	}
}
