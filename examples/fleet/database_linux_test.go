package main

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// The database is unreachable for 20 s, which exceeds the limits for a trial and for missed heartbeats. A binary that
// is already on trial stays. One that starts during the outage is rolled back without blame, so a plain retry installs
// it.
func TestDatabaseUnreachable(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "on trial")
	for name, held := range map[string]fileFault{"on trial": notReady, "at the start": slowStart} {
		matrix.Run(name, func(t *testing.T) {
			t.Parallel()
			pg := ownPostgres(t)
			settings := quick
			settings.Evict, settings.ConfirmTimeout = 15*time.Second, 19*time.Second
			f := newFleet(t, pg.URL(), settings).grow(2)
			first, cure, _ := f.firstToHit(held, v1)
			if held == notReady {
				first.awaitStatus("it has rejoined", func(s upgrade.Status) bool {
					m, _ := row(s, first.ID)
					return m.State == "rejoining"
				})
			}

			check(t, pg.Stop())
			back := time.After(20 * time.Second)
			cure()
			// A server still starts, and reports that it has no tables yet.
			born := newFleet(t, pg.URL(), settings).machine(v0)
			born.boot().awaitOutOfService(v0)
			if <-back; held == slowStart {
				first.awaitLog("the database is unreachable for this binary too")
			}
			check(t, pg.Resume(t.Context()))

			born.f.settled(v0, born)
			if held == slowStart {
				first.ends("failed")
				f.settled(v0, f.members...)
				first.do("retry", "--watch")
				return
			}
			first.ends("finished")
			f.settled(v1, f.members...)
			for _, m := range f.members {
				if m.starts(v0) != 1 || m.starts(v1) != 1 {
					t.Errorf("%s has started %s %d times and %s %d times, want each once", m.ID, v0, m.starts(v0), v1, m.starts(v1))
				}
			}
		})
	}
}

// A failover loses the commits that staged a release, and the members detect that. No member catches up until an
// operator resumes, and then the fleet works as before.
func TestFailoverLosesCommits(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	pg := ownPostgres(t)
	f := newFleet(t, pg.URL(), quick).grow(2)
	m1 := f.members[0]
	m1.roll(v1)
	f.settled(v1, f.members...)
	replica, err := pg.Replica(t.Context())
	check(t, err)
	t.Cleanup(func() { check(t, replica.Close()) })
	check(t, replica.Stop())
	m1.do("stage", builds.Archive(t, v2))
	check(t, replica.TakeOver(t.Context(), pg))

	for _, m := range f.members {
		m.awaitStatus("the fleet is halted", isHalted)
	}
	late := f.machine(v0).boot()
	late.awaitStatus("the newcomer knows of the halt", isHalted)
	wantContains(t, late.do("status"), "upgrade resume")
	time.Sleep(5 * quick.Heartbeat) // time for the new member to misbehave
	if late.serves(v0); late.starts(v1) > 0 {
		t.Errorf("%s has caught up in a halted fleet", late.ID)
	}

	m1.do("resume")
	f.settled(v1, f.members...)
	m1.roll(v2)
	f.settled(v2, f.members...)
}

// A member's rows are deleted when it leaves or is evicted. An archive is kept only while a late member may need it.
func TestNothingIsLeftInTheDatabase(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	settings := quick
	settings.Evict = 4 * time.Second
	f := startFleet(t, 4, settings)
	db, err := sql.Open("pgx", f.database)
	check(t, err)
	defer db.Close()
	holds := func(query string, texts ...string) {
		t.Helper()
		slices.Sort(texts)
		f.await(func(ctx context.Context) error {
			var got string
			err := db.QueryRowContext(ctx, "SELECT array_to_string(ARRAY("+query+" ORDER BY 1), ' ')", f.settings.Fleet).Scan(&got)
			check(t, err)
			return want(got == strings.Join(texts, " "), "%s: %q, want %q", query, got, texts)
		})
	}
	const (
		members  = `SELECT id FROM leaderlast.upgrade_members WHERE fleet = $1`
		owners   = `SELECT DISTINCT substring(key from '\mm\d$') FROM leaderlast.upgrade_record WHERE fleet = $1`
		archives = `SELECT coalesce(digest, 'unfinished') FROM leaderlast.upgrade_archives WHERE fleet = $1`
	)
	digest := func(version string) string {
		d, err := show.FileDigest(builds.Archive(t, version))
		check(t, err)
		return d
	}
	m1, m2 := f.members[0], f.members[1]
	m1.do("stage", builds.Archive(t, v2))
	holds(archives, digest(v2))
	holds(owners, "m1", "m2", "m3", "m4")
	m1.do("unstage")
	holds(archives)

	f.members[2].terminate()
	f.members[3].crash()
	holds(members, "m1", "m2")
	holds(owners, "m1", "m2")

	for _, version := range []string{v1, v2} {
		m1.roll(version)
		f.settled(version, m1, m2)
	}
	holds(archives, digest(v1), digest(v2)) // a rollback would make v1 the target again
	m1.do("commit")
	holds(archives, digest(v2))
}
