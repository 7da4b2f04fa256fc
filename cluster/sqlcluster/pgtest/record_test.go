package pgtest

import (
	"database/sql/driver"
	"errors"
	"testing"

	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
	"github.com/leaderlast/leaderlast/internal/localpg"
	"github.com/leaderlast/leaderlast/tracking"
)

func TestWaitNamesJustTheKeysThatHaveChanged(t *testing.T) {
	begin(t)
	c := still()
	a, b := sqlcluster.New(admin, c), sqlcluster.New(admin, c)
	write(t, a, "before", "value")
	first := place(t, b)
	write(t, a, "one", "value")
	second := place(t, b)
	write(t, a, "two", "value")
	write(t, a, "two", "another")
	place(t, b)
	wantChanged(t, b, first, "one two")
	wantChanged(t, b, second, "two")

	// Without a heartbeat for an hour, only the swap itself can wake it.
	third := place(t, b)
	write(t, b, "own", "value")
	wantChanged(t, b, third, "own")
}

// With a heartbeat of an hour, only the faster polls can report the change in time.
func TestPollsSpeedUpAfterSwapOrElection(t *testing.T) {
	begin(t)
	c := still()
	leader, swapper := join(t, sqlcluster.New(admin, c), "leader"), join(t, sqlcluster.New(admin, c), "swapper")
	write(t, swapper.Fleet, "question", "value")
	leaderSince, swapperSince := place(t, leader.Fleet), place(t, swapper.Fleet)
	write(t, sqlcluster.New(admin, c), "answer", "value")
	wantChanged(t, leader.Fleet, leaderSince, "answer")
	wantChanged(t, swapper.Fleet, swapperSince, "answer")
}

func TestMemberBehindTheChangeLogRereadsAll(t *testing.T) {
	begin(t)
	c := still()
	a := join(t, sqlcluster.New(admin, c), "a")
	join(t, sqlcluster.New(admin, c), "gone").end(t)
	b := join(t, sqlcluster.New(admin, c), "b")
	since := place(t, b.Fleet)
	for _, table := range []string{"heads", "fleets"} { // as if there had been many changes
		execute(t, `UPDATE leaderlast.upgrade_`+table+` SET rev = rev + 8191 WHERE fleet = $1`, c.Name)
	}
	write(t, a.Fleet, "k", "value")
	must(t, a.Leave(t.Context(), "gone"))
	b.wantView(t, "a* b")
	wantChanged(t, b.Fleet, since, "any")
}

// A dump is restored into the running server, and the counter reaches its old value again.
func TestWaitFromALostHistory(t *testing.T) {
	begin(t)
	c := still()
	a, b := sqlcluster.New(admin, c), sqlcluster.New(admin, c)
	lost := write(t, a, "k", "lost")
	since := place(t, b)
	execute(t, `WITH r AS (DELETE FROM leaderlast.upgrade_record WHERE fleet = $1),
		c AS (DELETE FROM leaderlast.upgrade_changes WHERE fleet = $1 AND rev > 0)
		UPDATE leaderlast.upgrade_heads SET rev = 0 WHERE fleet = $1`, c.Name)
	if write(t, a, "k", "kept") == lost {
		t.Errorf("the revision %q was issued twice", lost)
	}
	place(t, b)
	wantChanged(t, b, since, "any")
}

func TestSwapWhoseAnswerIsLost(t *testing.T) {
	begin(t)
	c, s := still(), newSpy(t)
	f := sqlcluster.New(s.db, c)
	s.once(swapping, func(send func() error) error { return errors.Join(send(), driver.ErrBadConn) })
	rev := write(t, f, "k", "first")

	s.once(swapping, func(send func() error) error {
		err := send()
		if err == nil {
			_, err = admin.Exec(`UPDATE leaderlast.upgrade_record SET revision = 'later' WHERE fleet = $1`, c.Name)
		}
		return errors.Join(err, driver.ErrBadConn)
	})
	if _, err := f.Record().Swap(t.Context(), "k", rev, []byte("second")); err == nil || errors.Is(err, tracking.ErrConflict) {
		t.Errorf("Swap that was made, and replaced before its answer came = %v, want an error that is no conflict", err)
	}
}

// testFailover has a replica take over that lacks the last commits.
func testFailover(t *testing.T, primary *localpg.Server) {
	c := still()
	pgx, pq := open(t, "pgx", primary.URL()), openLimited(t, "postgres", primary.URL())
	a, b := join(t, sqlcluster.New(pgx, c), "a"), join(t, sqlcluster.New(pq, c), "b")
	kept := write(t, a.Fleet, "k", "kept")
	replica, err := primary.Replica(t.Context())
	must(t, err)
	defer replica.Close()

	for _, driver := range []string{"pgx", "postgres"} {
		standby := sqlcluster.New(open(t, driver, replica.URL()), c)
		_, _, err = standby.Record().Load(t.Context(), "k")
		wantError(t, err, "standby", "primary")
	}
	// A working pool is redirected to the standby, and then to the primary again.
	w := newWire(t)
	w.lead(primary.Addr())
	moved := sqlcluster.New(open(t, "pgx", urlOf("postgres", w.addr)), c)
	keeper := join(t, sqlcluster.New(openLimited(t, "pgx", urlOf("postgres", w.addr)), still()), "keeper")
	wantValue(t, moved, "k", "kept")
	w.lead(replica.Addr())
	w.setCut(true)
	w.setCut(false)
	_, _, err = moved.Record().Load(t.Context(), "k")
	wantError(t, err, "standby")
	wantError(t, keeper.Sync(t.Context()), "standby")
	w.lead(primary.Addr()) // connections to the standby stay open
	keeper.wantView(t, "keeper*")
	keeper.stop()
	wantValue(t, moved, "k", "kept")
	must(t, replica.Stop())

	reader := sqlcluster.New(pq, c) // sees a commit that is lost, but does not poll after it
	readerSince := place(t, reader)
	lost := write(t, a.Fleet, "k", "lost")
	wantValue(t, reader, "k", "lost")
	since := place(t, b.Fleet)
	late := join(t, sqlcluster.New(pgx, c), "late")
	join(t, sqlcluster.New(pgx, c), "forgotten").end(t)
	b.wantView(t, "a* b forgotten late")

	must(t, replica.TakeOver(t.Context(), primary))
	pgx.SetMaxIdleConns(0) // a swap that meets a broken connection cannot tell a conflict
	pgx.SetMaxIdleConns(10)
	if place(t, reader) == readerSince {
		t.Error("a value that a process has loaded is gone, and its place is the same")
	}
	if _, rev, err := a.Record().Load(t.Context(), "k"); rev != kept {
		t.Fatalf("after the failover Load = %q, %v; want %q", rev, err, kept)
	}
	if write(t, a.Fleet, "k", "new") == lost {
		t.Errorf("the revision %q was issued twice", lost)
	}
	if _, err := a.Record().Swap(t.Context(), "k", lost, nil); !errors.Is(err, tracking.ErrConflict) {
		t.Errorf("Swap from a lost revision = %v, want a conflict", err)
	}
	must(t, late.Sync(t.Context()))
	join(t, sqlcluster.New(pgx, c), "other") // the counter of the membership is what b has seen
	b.wantView(t, "a* b late other")
	wantChanged(t, b.Fleet, since, "any")
}
