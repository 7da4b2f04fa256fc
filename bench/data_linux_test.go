package bench

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
)

// BenchmarkDataCopy times the copy that a new binary makes of its data directory, while its clients wait.
func BenchmarkDataCopy(b *testing.B) {
	measure(b, "2GB-in-one-file", func(b *testing.B) comparison { return dataCopy(b, 1, 2e9) })
	measure(b, "200MB-in-10000-files", func(b *testing.B) comparison { return dataCopy(b, 10_000, 20e3) })
}

// dataCopy compares the copy of a directory that has so many files of the given size with a plain one, after which the
// file system is synced once.
func dataCopy(b *testing.B, files int, size int64) comparison {
	dir := b.TempDir()
	path := filepath.Join(dir, "data")
	content := realBytes(b)
	for i := range files {
		name := filepath.Join(path, fmt.Sprint(i/100), fmt.Sprint(i))
		must(b, os.MkdirAll(filepath.Dir(name), 0o755))
		file, err := os.Create(name)
		must(b, err)
		_, err = io.CopyN(file, content, size)
		must(b, err)
		must(b, file.Close())
	}
	syncFileSystem := func() { must(b, unix.Syncfs(int(open(b, dir).Fd()))) }
	syncFileSystem()

	binary := filepath.Join(dir, "app")
	must(b, writeFile(binary, noise(1<<10)))
	program, err := upgrade.ProgramAt(binary)
	must(b, err)
	data := datacopy.New(datacopy.Config{Path: path, Version: versions[1], Logger: hclog.NewNullLogger()})
	plain := filepath.Join(dir, "plain")

	return comparison{
		runs: 1,
		operation: func() {
			must(b, data.Prepare(&upgrade.Started{
				Identity:     upgrade.Identity{Product: "app", Version: versions[1]},
				Program:      program,
				UpgradedFrom: versions[0],
			}))
		},
		floorName: "copy the files, and sync once",
		floor: func() {
			must(b, os.CopyFS(plain, os.DirFS(path)))
			syncFileSystem()
		},
		reset: func() {
			if _, found := data.CopyFor(versions[0]); !found {
				b.Fatal("no copy was made")
			}
			must(b, data.Forget())
			must(b, os.RemoveAll(plain))
		},
	}
}
