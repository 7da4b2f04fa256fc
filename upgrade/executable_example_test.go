//go:build unix

package upgrade_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/leaderlast/leaderlast/upgrade"
)

// At startup, a server locates its binary and removes the leftovers of a crash. It cannot roll back yet, because it has
// no previous binary.
func ExampleExecutable() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	os.WriteFile(filepath.Join(dir, "server"), []byte("program"), 0o755)
	os.WriteFile(filepath.Join(dir, ".server.upgrade"), []byte("half of one"), 0o600)

	binary, err := upgrade.ProgramAt(filepath.Join(dir, "server")) // a real server: Started.Program
	if err != nil {
		fmt.Println(err)
		return
	}
	replacer := &upgrade.Executable{Program: binary, Companions: []string{"client"}}
	fmt.Println("sweep:", replacer.Sweep(context.Background()))
	_, err = os.Stat(binary.NextPath())
	fmt.Println("swept:", errors.Is(err, fs.ErrNotExist))
	fmt.Println("nothing prepared:", errors.Is(replacer.Commit(context.Background()), fs.ErrNotExist))
	fmt.Println("no previous binary:", errors.Is(replacer.Restore(context.Background()), fs.ErrNotExist))
	// Output:
	// sweep: <nil>
	// swept: true
	// nothing prepared: true
	// no previous binary: true
}
