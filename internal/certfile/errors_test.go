package certfile_test

import (
	"errors"
	"io/fs"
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

func TestErrorEndsWithItsCause(t *testing.T) {
	cert, key := made(t)
	empty := saved(t, nil)
	_, noCert := certfile.Pair(empty, saved(t, key))
	_, noKey := certfile.Pair(saved(t, cert), empty)

	for _, err := range []error{noCert, noKey} {
		if !errors.Is(err, fs.ErrInvalid) || !strings.HasSuffix(err.Error(), "which is empty") {
			t.Errorf("got %v", err)
		}
	}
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
