package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/internal/localpg"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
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

var builds = &servertest.Builds{Product: "shop", Package: ".", Variables: []string{"main.spoilt"}}

// shared holds the database of most tests, which is started on first use.
var shared struct {
	start    sync.Once
	postgres *localpg.Server
	startErr error
}

func TestMain(m *testing.M) {
	servertest.Main(m, 3, builds)
	if shared.postgres != nil {
		must(shared.postgres.Close())
	}
}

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
