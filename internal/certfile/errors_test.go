package certfile_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/certfile"
)

// saved returns the name of a new file with that content.
func saved(t *testing.T, content []byte) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestKeyOfAnotherCertificateHasAFix(t *testing.T) {
	cert, _ := made(t)
	_, otherKey := made(t)
	certFile, keyFile := saved(t, cert), saved(t, otherKey)

	_, err := certfile.Pair(certFile, keyFile)
	var fixable interface{ Fix() (text, command string) }
	if !errors.As(err, &fixable) {
		t.Fatalf("no fix for %v", err)
	}
	if text, _ := fixable.Fix(); !strings.Contains(text, certFile) || !strings.Contains(text, keyFile) {
		t.Errorf("the fix is %q", text)
	}
}
