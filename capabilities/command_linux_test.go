package capabilities

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A command that has succeeded may leave a child that keeps its output open.
func TestCommandLeavesAChild(t *testing.T) {
	tiertest.Slow(t)
	if err := (File{Command: `sh -c 'sleep 5 &'`}).run(t.Context(), "dst", "src", set{}); err != nil {
		t.Error(err)
	}
}

func TestWantsPassword(t *testing.T) {
	for output, want := range map[string]bool{
		"sudo: a password is required": true,
		"sudo: a terminal is required to read the password; either use the -S option to read from standard input or configure an askpass helper": true,
		"sudo: interactive authentication is required":   true,
		"sudo: setcap: command not found":                false,
		"unable to set CAP_SETFCAP effective capability": false,
	} {
		if got := wantsPassword(output); got != want {
			t.Errorf("%s: %v", output, got)
		}
	}
}
