package main

import (
	"database/sql"
	"errors"
	"os/exec"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/showtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func startDemo(t *testing.T, args ...string) *showtest.Demo {
	t.Helper()
	env := []string{showtest.CachingPath(t, builds)}
	return showtest.Start(t, builds.Binary(t, v0), env, append([]string{"demo"}, args...)...)
}

func TestDemo(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	sharedPostgres(t) // the demo starts its own server, but needs the same binaries
	d := startDemo(t, "--json")
	if err := d.Wait(); err != nil {
		t.Fatalf("the demo ends with %v", err)
	}
	var s summary
	d.Summary(&s)
	if !s.OK || len(s.Problems) > 0 || len(s.Members) != 6 || s.Killed == "" || s.Added != "m6" || s.Requests == 0 || s.Failed != 0 ||
		s.Orders == 0 || s.Status != "finished" {
		t.Errorf("summary: %+v", s)
	}
	if d.Errs.Text() != "" {
		t.Errorf("--json also says: %s", d.Errs.Text())
	}
	d.Gone()
}

func TestDemoInWaves(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	d := startDemo(t, "--members", "5", "--waves", "1,50%", "--database", sharedPostgres(t).URL())
	if err := d.Wait(); err != nil {
		t.Fatalf("the demo ends with %v", err)
	}
	wantContains(t, d.Out.Text(), "in the zones a, b, c", "5 run 1.1.0, 0 run 1.0.0", "3, of 1, 3, 1 servers", "failed by the upgrade 0")
	d.Gone()
}

func TestDemoBreaksAtTheStart(t *testing.T) {
	t.Parallel()
	d := startDemo(t, "--members", "4", "--waves", "1,50%", "--break", "START", "--json", "--database", sharedPostgres(t).URL())
	if err := d.Wait(); err != nil {
		t.Fatalf("the demo ends with %v", err)
	}
	var s summary
	d.Summary(&s)
	if !s.OK || s.Status != "failed" || !slices.Equal(s.Touched, []string{s.Canary}) || s.Failed != 0 || len(s.Members) != 4 {
		t.Errorf("summary: %+v", s)
	}
	d.Gone()
}

func TestDemoStopsErrorsAtTheCanary(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	d := startDemo(t, "--members", "3", "--break", "ERRORS", "--database", sharedPostgres(t).URL())
	if err := d.Wait(); err != nil {
		t.Fatalf("the demo ends with %v", err)
	}
	wantContains(t, d.Out.Text(), "0 run 1.1.0, 3 run 1.0.0", "failed by the upgrade 0", "canary=failed", "100.0% errors")
	d.Gone()
}

// Ctrl-C in the middle of the upgrade leaves nothing, not even in a database that the demo was given.
func TestDemoInterrupted(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	url := ownPostgres(t).URL() // other demos have their schemas in the shared one
	db, err := sql.Open("pgx", url)
	check(t, err)
	defer db.Close()
	schemas := func() (n int) {
		check(t, db.QueryRowContext(t.Context(), "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'shop_demo_%'").Scan(&n))
		return n
	}
	d := startDemo(t, "--members", "3", "--database", url)
	d.Out.Await("$ shop upgrade status --watch")
	if schemas() != 1 {
		t.Error("the demo does not use the database that it was given")
	}
	d.Interrupt()
	var exit *exec.ExitError
	if err := d.Wait(); !errors.As(err, &exit) || !exit.Exited() {
		t.Errorf("the demo ends with %v, want a code of its own", err)
	}
	if d.Gone(); schemas() != 0 {
		t.Error("its schema is left")
	}
}
