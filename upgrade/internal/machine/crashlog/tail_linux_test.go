package crashlog

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

func TestTailFallsBackToTheTracedPanic(t *testing.T) {
	for name, c := range map[string]struct {
		traced string
		since  time.Duration
		want   []string
	}{
		"a panic":          {"panic: a bug\n", -time.Minute, []string{"panic: a bug"}},
		"an earlier panic": {"panic: a bug\n", time.Minute, nil},
		"only an exit":     {string(rune(ExitCrash)), -time.Minute, nil},
	} {
		p := binfile.Program{Path: filepath.Join(t.TempDir(), "app")}
		trace := strings.Repeat(" ", headerSize) + c.traced
		if err := os.WriteFile(binfile.OutputPath(p), []byte(trace), 0o600); err != nil {
			t.Fatal(err)
		}
		tail := Tail{program: p, since: time.Now().Add(c.since)}
		if got := tail.Read(t.Context()); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
