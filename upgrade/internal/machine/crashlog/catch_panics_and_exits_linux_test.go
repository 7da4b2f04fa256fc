package crashlog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// traceWith returns a binary whose trace file has text after its header, written age ago.
func traceWith(t *testing.T, text string, age time.Duration) binfile.Program {
	t.Helper()
	p := binfile.Program{Path: filepath.Join(t.TempDir(), "server")}
	path, written := binfile.OutputPath(p), time.Now().Add(-age)
	if err := os.WriteFile(path, []byte(strings.Repeat(" ", headerSize)+text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(path, written, written); err != nil {
		t.Fatal(err)
	}
	return p
}

func TestTakeExit(t *testing.T) {
	const mark, unknown, crash = string(stopMark), string(rune(ExitUnknown)), string(rune(ExitCrash))
	for text, want := range map[string]Exit{
		"":                        ExitUnknown,
		crash:                     ExitCrash,
		mark:                      ExitRequested,
		mark + crash:              ExitRequested, // a handler's status, or the kill that ends a slow shutdown
		mark + unknown:            ExitRequested,
		mark + "panic: boom\n":    ExitPanic,
		"panic: boom\n" + crash:   ExitPanic,
		"fatal error: x\n" + mark: ExitPanic,
	} {
		p := traceWith(t, text, 0)
		if peeked, taken := PeekExit(p), TakeExit(p); peeked != want || taken != want {
			t.Errorf("%q: peeked %d and took %d, want %d", text, peeked, taken, want)
		}
		if left := PeekExit(p); left != ExitUnknown {
			t.Errorf("%q: the next process finds %d", text, left)
		}
	}
}

func TestForgetStop(t *testing.T) {
	for _, c := range []struct {
		text string
		age  time.Duration
		want Exit
	}{
		{string(stopMark), time.Minute, ExitRequested},
		{string(stopMark), 2 * time.Hour, ExitUnknown},
		{"panic: boom\n", 2 * time.Hour, ExitPanic},
	} {
		p := traceWith(t, c.text, c.age)
		ForgetStop(p, time.Hour)
		if got := PeekExit(p); got != c.want {
			t.Errorf("%q, %v old: %d, want %d", c.text, c.age, got, c.want)
		}
	}
}

// Older library versions read the trace file of a failed binary in the same way.
func TestStopMarkIsNoOutput(t *testing.T) {
	if lines := head([]byte{stopMark, stopMark}); lines != nil {
		t.Errorf("%q", lines)
	}
}
