package release

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// A pipe or device is written to, not replaced by a file.
func TestWriteFileToAPipe(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := unix.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(pipe, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	err = writeFile(pipe, 0o644, func(w io.Writer) error { _, err := io.WriteString(w, "archive"); return err })
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Lstat(pipe); err != nil || info.Mode() != os.ModeNamedPipe|0o600 {
		t.Fatalf("in place of the pipe lies %v, %v", info, err)
	}
	b := make([]byte, 7)
	if _, err := io.ReadFull(f, b); err != nil || string(b) != "archive" {
		t.Errorf("%q, %v", b, err)
	}
}
