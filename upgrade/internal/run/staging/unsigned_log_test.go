package staging_test

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// lines is the log of one member. It can be read while it is written.
type lines struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lines) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.b.String(), text)
}

// Every member logs at startup that unsigned archives are allowed, and logs each one that it accepts, from any source.
func TestUnsignedIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logs := map[string]*lines{"m1": {}, "m2": {}, "m3": {}}
		c := CrowdWith(t, func(id string, conf *upgrade.Config) {
			conf.AllowUnsigned = true
			conf.Logger = slog.New(slog.NewTextHandler(logs[id], &slog.HandlerOptions{Level: slog.LevelWarn}))
		}, "m1", "m2", "m3")
		signed := c.Release("1.1.0", 10)
		if _, err := c.Stage("m2", signed); err != nil {
			t.Fatal(err)
		}
		for id, log := range logs {
			if log.count("unsigned archives are allowed") != 1 || log.count("accepting an unsigned archive") != 0 {
				t.Errorf("%s, before an unsigned one came:\n%s", id, log.b.String())
			}
		}
		if err := c.Members["m2"].Unstage(t.Context(), api.UnstageOptions{}); err != nil {
			t.Fatal(err)
		}
		unsigned := archivetest.Pack(t,
			archivetest.Spec{Product: "kvd", Program: "kvd", Version: "1.2.0", Unsigned: true})
		if _, err := c.Stage("m2", unsigned); err != nil {
			t.Fatal(err)
		}
		for id, log := range logs {
			if log.count("accepting an unsigned archive") != 1 {
				t.Errorf("%s does not say once that it takes an unsigned archive:\n%s", id, log.b.String())
			}
		}
	})
}
