package tracking_test

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Clients that queued during a restart may use up all descriptors. The File works again once they have left.
func TestFileWithoutDescriptors(t *testing.T) {
	f := open(t, filepath.Join(t.TempDir(), "record.json"))
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	allow := func(n uint64) {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: n, Max: limit.Max}); err != nil {
			t.Error(os.NewSyscallError("setrlimit", err))
		}
	}
	swap := func() error {
		_, rev, err := f.Load(t.Context(), "run")
		if err != nil {
			t.Fatalf("the File is of no more use: %v", err)
		}
		_, err = f.Swap(t.Context(), "run", rev, []byte("value"))
		return err
	}
	defer allow(limit.Cur)
	allow(0)
	if err := swap(); !errors.Is(err, syscall.EMFILE) {
		t.Fatalf("Swap without a descriptor: %v", err)
	}
	allow(limit.Cur)
	if err := swap(); err != nil {
		t.Errorf("when the clients have left: %v", err)
	}
}
