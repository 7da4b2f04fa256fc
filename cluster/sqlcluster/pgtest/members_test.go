package pgtest

import (
	"errors"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/sqlcluster"
)

// Most of these tests have a heartbeat of an hour, and change the times in the rows instead of waiting.

// end stops the heartbeats of m, and returns once none is under way.
func (m member) end(t *testing.T) {
	t.Helper()
	m.stop()
	place(t, m.Fleet)
}

// change updates the row of a member.
func change(t *testing.T, c sqlcluster.Config, id cluster.MemberID, set string) {
	t.Helper()
	execute(t, `UPDATE leaderlast.upgrade_members SET `+set+` WHERE fleet = $1 AND id = $2`, c.Name, string(id))
}

func TestRowsGoWithTheirMember(t *testing.T) {
	begin(t)
	c := still()
	c.Evict = 100 * time.Hour
	a, b, d := join(t, sqlcluster.New(admin, c), "a"), join(t, sqlcluster.New(admin, c), "b"), join(t, sqlcluster.New(admin, c), "d")
	for _, m := range []member{a, b, d} {
		write(t, m.Fleet, "member/"+string(m.Self()), "report")
	}
	wantRows := func(want int) {
		t.Helper()
		if members, keys := count(t, "members", c), count(t, "record", c); members != want || keys != want {
			t.Errorf("%d members and %d keys have rows, want %d", members, keys, want)
		}
	}
	b.end(t)
	change(t, c, "b", `silent_after = '0'`)
	a.wantView(t, "a* b? d")
	wantRows(3)
	change(t, c, "b", `evict_after = '0'`)
	a.wantView(t, "a* d")
	wantRows(2)
	a.stop()
	must(t, a.Leave(t.Context(), "a"))
	d.wantView(t, "d*")
	wantRows(1)
}

func TestTimeoutsCountOnlyConnectedTime(t *testing.T) {
	begin(t)
	c := still()
	old := join(t, sqlcluster.New(admin, c), "old")
	old.end(t)
	change(t, c, "old", `seen = now() - interval '1 year', silent_after = '1 hour'`)
	a := join(t, sqlcluster.New(admin, c), "a")
	a.wantView(t, "a old*")

	// A gap in a member's own heartbeats resets the time that it counts against others.
	inTouchSince := func() (since time.Time) {
		must(t, admin.QueryRow(`SELECT since FROM leaderlast.upgrade_members WHERE fleet = $1 AND id = 'a'`, c.Name).Scan(&since))
		return since
	}
	before := inTouchSince()
	change(t, c, "a", `seen = now() - interval '110 minutes'`)
	must(t, a.Sync(t.Context()))
	if since := inTouchSince(); !since.Equal(before) {
		t.Errorf("a heartbeat within two intervals has moved the start of being in touch from %v to %v", before, since)
	}
	change(t, c, "a", `seen = now() - interval '130 minutes'`)
	must(t, a.Sync(t.Context()))
	if !inTouchSince().After(before) {
		t.Error("a gap of more than two intervals counts as being in touch")
	}

	change(t, c, "old", `silent_after = '0', evict_after = '0'`)
	a.wantView(t, "a*")
}

func TestMembersNeedNotAgreeOnTheHeartbeat(t *testing.T) {
	begin(t)
	slow := still()
	fast := sqlcluster.Config{Name: slow.Name, Heartbeat: 100 * time.Millisecond, Evict: 400 * time.Millisecond}
	// The slow member stops before a joins. Otherwise it would take the leadership permanently if a is late.
	join(t, sqlcluster.New(admin, slow), "slow").end(t)
	execute(t, `UPDATE leaderlast.upgrade_fleets SET leader = '' WHERE fleet = $1`, slow.Name)
	a := join(t, sqlcluster.New(admin, fast), "a")
	join(t, sqlcluster.New(admin, fast), "dead").end(t)
	must(t, a.Sync(t.Context()))
	until(t, func() error { return a.sees(t.Context(), "a* slow") })
}

func TestSilentMemberComesBack(t *testing.T) {
	begin(t)
	c := still()
	a, b := join(t, sqlcluster.New(admin, c), "a"), join(t, sqlcluster.New(admin, c), "b")
	change(t, c, "b", `silent_after = '0'`)
	a.wantView(t, "a* b?")
	if err := a.TransferLeadership(t.Context(), "b"); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("a transfer to the only other member, which is silent = %v, want errors.ErrUnsupported", err)
	}
	b.wantView(t, "a* b")
	a.wantView(t, "a* b")
}

func TestLeadershipGoesToThePreferredMember(t *testing.T) {
	begin(t)
	c := still()
	a := join(t, sqlcluster.New(admin, c), "a")
	for _, id := range []cluster.MemberID{"b", "c", "d"} {
		join(t, sqlcluster.New(admin, c), id)
	}
	must(t, a.TransferLeadership(t.Context(), "c"))
	must(t, a.sees(t.Context(), "a b c* d"))
}

func TestTwoProcessesWithOneID(t *testing.T) {
	begin(t)
	c := still()
	old := join(t, sqlcluster.New(admin, c), "a")
	write(t, old.Fleet, "member/a", "report")
	join(t, sqlcluster.New(admin, c), "b")
	next := join(t, sqlcluster.New(admin, c), "a")
	old.wantView(t, "a* b")
	old.end(t)
	next.wantView(t, "a* b")
	wantValue(t, next.Fleet, "member/a", "report")
}

func TestJoinUnderWayDoesNotUndoLeave(t *testing.T) {
	begin(t)
	c, s := still(), newSpy(t)
	a := join(t, sqlcluster.New(admin, c), "a")
	arrived, release := s.hold(t, entering)
	b := start(t, sqlcluster.New(s.db, c), "b")
	<-arrived
	b.stop()
	must(t, a.Leave(t.Context(), "b"))
	release()
	b.end(t)
	a.wantView(t, "a*")
}

// The Leave begins before the row is there, and has to wait for the join that makes it.
func TestLeaveRemovesAMemberThatJoinsMeanwhile(t *testing.T) {
	begin(t)
	c, name := still(), unique()
	f := sqlcluster.New(open(t, "pgx", shared.URL()+"&application_name="+name), c)
	place(t, f)
	tx, err := admin.BeginTx(t.Context(), nil)
	must(t, err)
	defer tx.Rollback()
	_, err = tx.Exec(`WITH head AS (UPDATE leaderlast.upgrade_fleets SET rev = rev + 1 WHERE fleet = $1)
		INSERT INTO leaderlast.upgrade_members VALUES ($1, 'b', '{}', true, now(), now(), '1 day', '1 day')`, c.Name)
	must(t, err)
	left := make(chan error, 1)
	go func() { left <- f.Leave(t.Context(), "b") }()
	awaitLock(t, name)
	must(t, tx.Commit())
	must(t, <-left)
	if n := count(t, "members", c); n != 0 {
		t.Errorf("%d members are left", n)
	}
}
