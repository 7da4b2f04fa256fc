package httpapi_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

func TestNoteTravels(t *testing.T) {
	f, note := staged(), tracking.Note{Reason: " 100% größer + <b> ", LocalUser: `CORP\jo`}
	c := client(t, httpapi.ClientConfig{Servers: []string{serve(t, handler(t, config(f))).URL}, Note: note})
	_, _ = c.Stage(t.Context(), strings.NewReader("x"), 1, httpapi.UploadOptions{})
	_, _ = c.Run(t.Context(), upgrade.StartOptions{})
	_, _ = c.Retry(t.Context(), api.RetryOptions{})
	_, _ = c.Rollback(t.Context(), api.RollbackOptions{})
	f.mu.Lock()
	defer f.mu.Unlock()
	for name, got := range map[string]tracking.Note{"stage": f.upload.Note, "run": f.start.Note, "retry": f.retry.Note, "back": f.rollback.Note} {
		if got != note {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestNoteIsConfirmedAndLogged(t *testing.T) {
	for _, route := range []string{"POST run", "POST exec", "POST retry", "POST rollback", "POST pause",
		"POST resume", "POST commit", "DELETE stage"} {
		var log bytes.Buffer
		c := config(staged())
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		method, path, _ := strings.Cut(route, " ")
		r := do(handler(t, c), method, "/api/v3/system/upgrade/"+path, "", "Upgrade-Reason", "a%20%C3%A4+b", "Upgrade-Local-User", "jo")
		const logged = `by=192.0.2.1 remote=192.0.2.1:1234 local_user=jo reason="a ä+b"`
		if r.Header.Get("Upgrade-Note") != "1" || !strings.Contains(log.String(), logged) {
			t.Errorf("%s: %v\n%s", route, r.Header, &log)
		}
	}
}

func TestBadNoteIsRefusedByName(t *testing.T) {
	for header, limit := range map[string]int{"Upgrade-Reason": 200, "Upgrade-Local-User": 64} {
		f, longest := staged(), strings.Repeat("%C3%A4", limit/2)
		h := handler(t, config(f))
		for _, bad := range []string{longest + "x", "a%0Ab", "%1B[2J", "%C2%9B", "%E2%80%A8", "%FF", "5%"} {
			r := do(h, "POST", "/api/v3/system/upgrade/run", "", header, bad)
			if body := text(t, r); r.StatusCode != 400 || !strings.Contains(body, header) || len(f.seen()) > 0 {
				t.Errorf("%s: %s: %s", header, bad, body)
			}
		}
		if r := do(h, "POST", "/api/v3/system/upgrade/run", "", header, longest); r.StatusCode != 202 {
			t.Errorf("%s at its limit: %s", header, r.Status)
		}
	}
	c := httpapi.ClientConfig{Servers: []string{"http://127.0.0.1:1"}, Note: tracking.Note{Reason: "a\nb"}}
	if _, err := httpapi.NewClient(c); err == nil {
		t.Error("a client takes a note of two lines")
	}
}
