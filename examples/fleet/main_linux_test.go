package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/localpg"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/linktest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// The versions of most tests.
const v0, v1, v2 = demoOld, demoNew, "1.2.0"

// rolls returns the number of releases after v0.
func rolls() int {
	if tiertest.Selected() == tiertest.Proof {
		return 10
	}
	return 3
}

func nth(release int) string { return fmt.Sprintf("1.%d.0", release) }

// shared holds the fixtures of all tests. Each is created on first use.
var shared struct {
	dir string // has the key, VERSION.zip and a directory VERSION for each release, and the faulty builds of v1

	link    sync.Once
	linked  *linktest.Binary
	linkErr error

	start    sync.Once
	postgres *localpg.Server
	startErr error
}

func TestMain(m *testing.M) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(3)
	var err error
	shared.dir, err = os.MkdirTemp("", "shop")
	must(err)
	code := m.Run()
	if shared.postgres != nil {
		must(shared.postgres.Close())
	}
	os.RemoveAll(shared.dir)
	os.Exit(code)
}

// binaryPath returns the path of a version's binary. The first call creates all releases, from one link.
func binaryPath(t testing.TB, version string) string {
	t.Helper()
	shared.link.Do(func() {
		var releases []map[string]string
		for i := range rolls() + 1 {
			releases = append(releases, map[string]string{"main.version": nth(i)})
		}
		shared.linked, shared.linkErr = linktest.Link(".", nil, "main.version", "main.spoilt")
		if shared.linkErr == nil {
			_, shared.linkErr = shared.linked.Releases(shared.dir, "shop", releases...)
		}
		for name, way := range map[string]faults.Kind{"spoilt": faults.Start, "errors": faults.Errors} {
			if shared.linkErr == nil {
				shared.linkErr = shared.linked.Write(filepath.Join(shared.dir, name), map[string]string{
					"main.version": v1, "main.spoilt": string(way),
				})
			}
		}
	})
	check(t, shared.linkErr)
	return filepath.Join(shared.dir, version, "bin", runtime.GOOS, runtime.GOARCH, "shop")
}

// release returns the path of the signed archive of a version.
func release(version string) string { return filepath.Join(shared.dir, version+".zip") }

// sharedPostgres returns the database of all tests that do not stop theirs.
func sharedPostgres(t testing.TB) *localpg.Server {
	t.Helper()
	long(t)
	shared.start.Do(func() { shared.postgres, shared.startErr = localpg.Start(context.Background(), "") })
	started(t, shared.startErr)
	return shared.postgres
}

// ownPostgres returns a database that ends with the test.
func ownPostgres(t testing.TB) *localpg.Server {
	t.Helper()
	long(t)
	pg, err := localpg.Start(t.Context(), "")
	started(t, err)
	t.Cleanup(func() { check(t, pg.Close()) })
	return pg
}

func long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("runs a database and servers")
	}
}

func started(t testing.TB, err error) {
	t.Helper()
	hosttest.Needs(t, !errors.Is(err, exec.ErrNotFound), "the programs of a PostgreSQL server")
	check(t, err)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
