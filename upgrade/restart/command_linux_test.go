package restart

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// The exit status of sudo counts, even if a child of it keeps the output open.
func TestSudoLeavesAChild(t *testing.T) {
	tiertest.Slow(t)
	sudo := filepath.Join(t.TempDir(), "sudo") // not in parallel: a fork could keep the script open for writing
	if err := os.WriteFile(sudo, []byte("#!/bin/sh\nsleep 5 &\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := checkSudo(t.Context(), []string{sudo, "true"}); err != nil {
		t.Error(err)
	}
}
