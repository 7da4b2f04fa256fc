package main

import (
	"context"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/localpg"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

func isHalted(s upgrade.Status) bool {
	return s.Waiting != nil && s.Waiting.Reason == reasons.CommitsLost
}

// client runs one of PostgreSQL's client programs, and returns its output.
func client(t *testing.T, pg *localpg.Server, tool string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), pg.Tool(tool), args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", tool, args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// The primary goes silent during a run, and its streaming replica is promoted. The URL is that of
// docs/reference/fleet-database.md.
func TestReplicaIsPromotedDuringARun(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	pg := ownPostgres(t)
	replica, err := pg.Replica(t.Context())
	check(t, err)
	t.Cleanup(func() { check(t, replica.Close()) })
	client(t, pg, "psql", "-X", pg.URL(), "-c", "ALTER SYSTEM SET synchronous_standby_names = '*'",
		"-c", "SELECT pg_reload_conf()")
	url := strings.Replace(pg.URL(), pg.Addr(), pg.Addr()+","+replica.Addr(), 1)
	f := newFleet(t, url+"&target_session_attrs=read-write&connect_timeout=2", quick).grow(2)
	canary, cure, _ := f.firstToHit(notReady, v1)

	check(t, pg.Stop())
	silent, err := net.Listen("tcp", pg.Addr())
	check(t, err)
	defer silent.Close()
	check(t, replica.Promote(t.Context()))
	cure()

	canary.ends("finished")
	f.settled(v1, f.members...)
	for _, m := range f.members {
		if m.starts(v0) != 1 || m.starts(v1) != 1 {
			t.Errorf("%s has started %s %d times and %s %d times, want each once", m.ID, v0, m.starts(v0), v1, m.starts(v1))
		}
	}
}

// The test follows both procedures of docs/guides/runbook.md: restoring a dump that lacks a rollback, and starting anew.
func TestRestoreAndStartAnew(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	pg := ownPostgres(t)
	url, dump := strings.Replace(pg.URL(), "/postgres?", "/shop?", 1), filepath.Join(t.TempDir(), "dump")
	client(t, pg, "psql", "-X", pg.URL(), "-c", "CREATE DATABASE shop")
	f := newFleet(t, url, quick).grow(2)
	m1, m2 := f.members[0], f.members[1]
	// lose replaces the database by an empty one. One member keeps running, and the other is restarted. It is not
	// killed, since repeated crashes would undo its rollback.
	lose := func() {
		client(t, pg, "psql", "-X", pg.URL(), "-c", "DROP DATABASE shop WITH (FORCE)", "-c", "CREATE DATABASE shop")
		m2.terminate()
		m2.inject(notReady, v0) // or the shop would create its own table
		m2.boot()
		for _, m := range f.members {
			f.await(func(context.Context) error {
				out, _ := m.try("status")
				out = strings.Join(strings.Fields(out), " ")
				return want(strings.Contains(out, "restore the database"), "the status of %s is:\n%s", m.ID, out)
			})
		}
		if n := client(t, pg, "psql", "-XAt", url, "-c", "SELECT count(*) FROM pg_stat_user_tables"); n != "0" {
			t.Fatalf("the members have created %s tables", n)
		}
	}
	m1.roll(v1)
	f.settled(v1, f.members...)
	client(t, pg, "pg_dump", "--format=custom", "--compress=0", "--file="+dump, url)
	m1.do("rollback", "--watch")
	f.settled(v0, f.members...)

	lose()
	client(t, pg, "pg_restore", "--exit-on-error", "--jobs=2", "--dbname="+url, dump)
	m2.inject(notReady, v0)()
	m1.awaitStatus("the fleet is halted", isHalted)
	m1.do("resume")
	late := f.machine(v0).boot()
	f.settled(v0, f.members...)
	wantContains(t, m1.do("status"), "upgrade rollback")
	m1.do("rollback", "--watch")
	if s := f.settled(v0, f.members...); s.Fleet.Target != v0 || late.starts(v1) > 0 || m1.starts(v1) != 1 {
		t.Fatalf("the target is %q, or the release that was rolled back was started again", s.Fleet.Target)
	}
	late.terminate()
	f.members = f.except(late)

	lose()
	m2.terminate()
	m2.inject(notReady, v0)()
	m2.host.Env = []string{"SHOP_NEW_DATABASE=1"}
	m2.boot()
	m1.awaitStatus("the fleet is halted", isHalted)
	f.settled(v0, f.members...)
	m1.do("resume")
	wantContains(t, m1.do("status"), "lost the rollback of "+v1)
	m1.do("rollback", "--watch")
	m1.do(builds.Archive(t, v0))
	m1.do("commit")
	if s := f.settled(v0, f.members...); s.Fleet.Target != v0 || s.Fleet.Oldest != v0 {
		t.Fatalf("the new database has %+v", s.Fleet)
	}
	m1.roll(v2)
	f.settled(v2, f.members...)
}
