package notify

import (
	"context"
	"crypto/hmac"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/upgrade"
)

const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"

func ending() upgrade.Ending {
	ended := time.Now().UTC().Truncate(time.Second)
	return upgrade.Ending{ID: "7KX2M0QP", Product: "kvd", Kind: "upgrade", By: "jane <&>", From: "1.0.0", To: "1.1.0",
		Started: ended.Add(-time.Minute), Ended: ended, Result: "failed", Reason: "PutBack", FailedMember: "m2", Text: "failed: é"}
}

// hook sends to a server of this test that answers with h.
func hook(t *testing.T, path string, h http.HandlerFunc) (*httptest.Server, func(context.Context, upgrade.Ending) error) {
	t.Helper()
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	send, err := Webhook(s.URL+path, secret)
	if err != nil {
		t.Fatal(err)
	}
	return s, send
}

// The signature matches the example in the Standard Webhooks specification.
func TestSign(t *testing.T) {
	key := []byte{0x31, 0xf2, 0x90, 0xf6, 0xbf, 0x06, 0x29, 0x8a, 0xab, 0x4f, 0x08, 0xd4, 0x3c, 0x3f, 0x08, 0x2c, 0xf6, 0x48, 0xa3, 0x62, 0xda, 0x2d, 0xa4, 0xb0}
	got := sign(key, "msg_p5jXN8AQM9LWM0D4loKWxJek", "1614265330", []byte(`{"test": 2432232314}`))
	if want := "g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestWebhook(t *testing.T) {
	want := ending()
	got := make(chan event, 1)
	_, send := hook(t, "/T0/secret?x=1", func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		var e event
		if err = errors.Join(err, json.Unmarshal(body, &e)); err != nil {
			t.Error(err)
		}
		got <- e
		h := r.Header
		if r.Method != "POST" || r.URL.RequestURI() != "/T0/secret?x=1" || h.Get("Content-Type") != "application/json" || h.Get("Webhook-Id") != want.ID {
			t.Errorf("%s %s %v", r.Method, r.URL, h)
		}
		stamp := h.Get("Webhook-Timestamp")
		if n, err := strconv.ParseInt(stamp, 10, 64); err != nil || time.Since(time.Unix(n, 0)).Abs() > time.Minute {
			t.Errorf("sent at %q", stamp)
		}
		key := []byte{0x31, 0xf2, 0x90, 0xf6, 0xbf, 0x06, 0x29, 0x8a, 0xab, 0x4f, 0x08, 0xd4, 0x3c, 0x3f, 0x08, 0x2c, 0xf6, 0x48, 0xa3, 0x62, 0xda, 0x2d, 0xa4, 0xb0}
		if s := "v1," + sign(key, want.ID, stamp, body); !hmac.Equal([]byte(s), []byte(h.Get("Webhook-Signature"))) {
			t.Errorf("signed %s, want %s", h.Get("Webhook-Signature"), s)
		}
		w.WriteHeader(http.StatusNoContent)
	})
	if err := send(t.Context(), want); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(event{Type: "upgrade.failed", Timestamp: want.Ended, Data: want}, <-got); diff != "" {
		t.Error(diff)
	}
}

func TestNotices(t *testing.T) {
	want := upgrade.Notice{ID: "N1", Type: "bake.alarm", At: time.Now().UTC(), Version: "1.1.0", Text: "crashed <3> times"}
	var got struct {
		Type string
		Data upgrade.Notice
	}
	s, _ := hook(t, "/", func(_ http.ResponseWriter, r *http.Request) {
		if err := json.NewDecoder(r.Body).Decode(&got); err != nil || r.Header.Get("Webhook-Id") != "N1" ||
			r.Header.Get("Webhook-Signature") == "" {
			t.Errorf("%v, %v", err, r.Header)
		}
	})
	send, err := Notices(s.URL, secret)
	if err == nil {
		err = send(t.Context(), want)
	}
	if s.Close(); err != nil || got.Type != want.Type || !cmp.Equal(got.Data, want) {
		t.Fatalf("%v, %+v", err, got)
	}
	want.At = want.At.Add(-25 * time.Hour)
	if !errors.Is(send(t.Context(), want), upgrade.ErrGivenUp) {
		t.Error("a notice of yesterday is still tried")
	}
}

// Errors name the webhook's host but not its URL, which may be enough to post there.
func TestWebhookFaults(t *testing.T) {
	followed := false
	for name, c := range map[string]struct {
		answer   http.HandlerFunc
		wantText string
		givenUp  bool
	}{
		"an error":   {func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no \"data\"\n", 400) }, `has answered 400 "no \"data\""`, false},
		"overloaded": {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(503) }, "has answered 503", false},
		"gone":       {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(410) }, "has answered 410", true},
		"long": {func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(500)
			io.WriteString(w, strings.Repeat("x", 1<<20))
		}, "500", false},
		"moved": {func(w http.ResponseWriter, r *http.Request) {
			if followed = r.URL.Path != "/secret"; !followed {
				http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
			}
		}, "has moved", false},
		"hangs up": {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "is unreachable", false},
	} {
		t.Run(name, func(t *testing.T) {
			s, send := hook(t, "/secret", c.answer)
			err := send(t.Context(), ending())
			if err == nil || !strings.Contains(err.Error(), c.wantText) || errors.Is(err, upgrade.ErrGivenUp) != c.givenUp || len(err.Error()) > 500 {
				t.Fatalf("%v", err)
			}
			if !strings.Contains(err.Error(), strings.TrimPrefix(s.URL, "http://")) || strings.Contains(err.Error(), "secret") {
				t.Errorf("names the wrong things: %v", err)
			}
		})
	}
	if followed {
		t.Error("it went where it was sent")
	}
}

// A refused connection or a timeout is retried.
func TestWebhookUnreached(t *testing.T) {
	s, send := hook(t, "/secret", nil)
	s.Close()
	if err := send(t.Context(), ending()); err == nil || errors.Is(err, upgrade.ErrGivenUp) || strings.Contains(err.Error(), "secret") {
		t.Errorf("refused: %v", err)
	}

	ctx, cancel := context.WithCancelCause(t.Context())
	_, send = hook(t, "/", func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		cancel(errors.New("no answer in time"))
		<-r.Context().Done()
	})
	if err := send(ctx, ending()); err == nil || errors.Is(err, upgrade.ErrGivenUp) {
		t.Errorf("hangs: %v", err)
	}
}

func TestWebhookRetriesStopAfterADay(t *testing.T) {
	_, send := hook(t, "/", func(http.ResponseWriter, *http.Request) { t.Error("it was sent") })
	e := ending()
	e.Ended = e.Ended.Add(-25 * time.Hour)
	if err := send(t.Context(), e); !errors.Is(err, upgrade.ErrGivenUp) {
		t.Errorf("%v", err)
	}
}

// An invalid address or secret is reported at startup, without revealing it.
func TestWebhookSettings(t *testing.T) {
	const good = "https://hooks.invalid/x"
	for _, c := range []struct{ address, secret, wantText string }{
		{good, secret, ""},
		{good + "\n", " " + secret + "\r\n", ""},
		{good, strings.TrimPrefix(secret, "whsec_"), ""},
		{"", secret, "address"},
		{"hooks.invalid/x", secret, "address"},
		{"ftp://hooks.invalid/x", secret, "address"},
		{"https:///x", secret, "address"},
		{"https://hooks.invalid/%zz", secret, "address"},
		{good, "", "secret"},
		{good, "whsec_short", "secret"},
		{good, "whsec_MfKQ9r8GKYqr", "secret"},
	} {
		send, err := Webhook(c.address, c.secret)
		switch {
		case c.wantText == "" && (err != nil || send == nil):
			t.Errorf("%q, %q: %v", c.address, c.secret, err)
		case c.wantText != "" && (err == nil || !strings.Contains(err.Error(), "the "+c.wantText+" of")):
			t.Errorf("%q, %q: %v, want it to speak of the %s", c.address, c.secret, err, c.wantText)
		case err != nil && (strings.Contains(err.Error(), "hooks") || strings.Contains(err.Error(), "MfKQ")):
			t.Errorf("shown: %v", err)
		}
	}
}

// An event is the body of a signed request, as a receiver decodes it.
type event struct {
	Type      string         `json:"type"`
	Timestamp time.Time      `json:"timestamp"`
	Data      upgrade.Ending `json:"data"`
}
