//go:build linux

package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradetest"
)

// An authorsTest keeps the message with which a rehearsal ends its test.
type authorsTest struct {
	testing.TB
	failure string
}

func (a *authorsTest) Fatalf(format string, args ...any) {
	a.failure = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func request(ctx context.Context, addr string) error {
	get, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr, nil)
	if err != nil {
		return err
	}
	get.Close = true
	response, err := http.DefaultClient.Do(get)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// The old version has no hook. Only the release that adds one passes its rehearsal.
func TestRehearsalNeedsTheHook(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	tests := []struct {
		name, traits, wantFailure string
	}{
		{name: "with the hook", traits: "data"},
		{name: "without it", wantFailure: "upgrade.AlwaysReadable"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			if err := build(); err != nil {
				t.Fatal(err)
			}
			old := filepath.Join(made, "tool")
			binary, err := os.ReadFile(old)
			if err != nil {
				t.Fatal(err)
			}
			next := filepath.Join(t.TempDir(), "next")
			if err := os.WriteFile(next, nextVersion(binary), 0o755); err != nil {
				t.Fatal(err)
			}

			author := &authorsTest{TB: t}
			var rehearsal sync.WaitGroup
			rehearsal.Go(func() {
				upgradetest.Rehearse(author, upgradetest.Rehearsal{
					Old: old,
					New: next,
					Env: []string{"ADDR={addr}", "KEY={key}"},
					Files: map[string]string{
						"traits/1.0.0": "no-analysis",
						"traits/1.1.0": "no-analysis " + test.traits,
					},
					Request: request,
					Check:   func(context.Context, upgradetest.Step) error { return nil },
				})
			})
			rehearsal.Wait()

			failed := author.failure != ""
			if failed != (test.wantFailure != "") || !strings.Contains(author.failure, test.wantFailure) {
				t.Errorf("the rehearsal ends with %q, want %q", author.failure, test.wantFailure)
			}
		})
	}
}
