package httpapi_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// The client receives a refusal even in the middle of an upload, and even if it did not wait for 100 Continue.
func TestRefusedWhileSending(t *testing.T) {
	tiertest.Slow(t)
	full := &upgrade.Refusal{Kind: upgrade.NoSpace, Reason: "StoreFull", Message: "the disk is full"}
	wrapped := func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.Body = struct{ io.ReadCloser }{r.Body}
			h.ServeHTTP(w, r)
		})
	}
	plain := func(h http.Handler) http.Handler { return h }
	for _, c := range []struct {
		name       string
		middleware func(http.Handler) http.Handler
		wait       time.Duration // how long the client waits for 100 Continue
		reads      int64         // bytes that the server reads before it refuses
	}{
		{"after a part", plain, time.Minute, 1 << 20},
		{"after a part, behind a middleware", wrapped, time.Minute, 1 << 20},
		{"unread", plain, time.Nanosecond, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := &fake{stage: func(_ context.Context, body io.Reader, _ api.StageOptions) (api.Staged, error) {
				_, _ = io.CopyN(io.Discard, body, c.reads)
				return api.Staged{}, full
			}}
			s := serve(t, c.middleware(handler(t, config(f))))
			cl := client(t, httpapi.ClientConfig{Servers: []string{s.URL}, HTTP: &http.Client{Transport: &http.Transport{ExpectContinueTimeout: c.wait}}})
			for range 20 {
				const size = 100 << 20
				_, err := cl.Stage(t.Context(), &meter{left: size}, size, httpapi.UploadOptions{})
				var no *upgrade.Refusal
				if !errors.As(err, &no) || no.Kind != upgrade.NoSpace || no.Reason != full.Reason {
					t.Errorf("%v", err)
				}
			}
		})
	}
}
