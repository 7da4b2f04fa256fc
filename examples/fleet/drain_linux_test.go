package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/reboottest"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// All machines drain, stop and start at once, while clients place orders. They take turns, and no order is lost.
func TestAllDrainAtOnce(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	down := 2 * time.Second
	if tiertest.Runs(t, tiertest.Proof) {
		down = 20 * time.Second
	}

	settings := quick
	settings.HealthDelay = 3 * checkEvery
	f := startFleet(t, 3, settings)

	orders := &orderBook{f: f}
	load := startLoad(t.Context(), 1, 10*time.Millisecond, orders.place)
	defer load.Stop()

	var machines []*reboottest.Machine
	for _, m := range f.members {
		machines = append(machines, &reboottest.Machine{
			Name:      m.ID,
			HealthURL: "http://" + m.addr + "/healthz",
			MayStop:   m.beginDrain().Succeeded,
			Request:   func() error { return order(t.Context(), m.addr) },
			Stop:      m.terminate,
			Start:     m.start,
		})
	}
	reboottest.All(t, down, machines...)
	f.members[0].awaitNoDrain()

	seen := load.Stop()
	sent, failed := seen.Sent, seen.Failures
	t.Logf("each member was down for %v; the longest gap in %d orders was %v",
		down, sent, orders.longestGap.Round(time.Millisecond))
	if len(failed) > 0 {
		t.Errorf("no member has taken %d orders; the first: %v", len(failed), failed[0])
	}

	orders.expectStored()
	f.settled(v0, f.members...)
}

// A drained member that never returns is evicted. That fails the waiting drains, so no other machine gets the patch
// that may have caused it. The reservation stays until it is cancelled.
func TestDrainedMemberIsEvicted(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	settings := quick
	settings.Evict = 8 * time.Second
	f := startFleet(t, 3, settings)

	lost := f.members[0]
	others := f.except(lost)
	lost.beginDrain().Expect(exitOK)

	var waiting []*reboottest.Command
	for _, m := range others {
		drain := m.beginDrain()
		drain.AwaitOutput(lost.ID)
		waiting = append(waiting, drain)
	}

	lost.terminate()
	for _, drain := range waiting {
		drain.Expect(upgradecmd.CodeNeedsHands, reasons.DrainLost, lost.ID)
	}

	operator := others[0]
	s := operator.awaitStatus("the reservation has outlived its member", func(s upgrade.Status) bool {
		_, listed := row(s, lost.ID)
		wait := s.RollingRestart.Waiting
		return !listed && wait != nil && wait.Reason == reasons.DrainLost
	})
	if r := s.RollingRestart; !r.InProgress() || r.Reserved.IsZero() || r.Turn.Member != lost.ID {
		t.Fatalf("the absence of %s is no longer reserved: %+v", lost.ID, r)
	}
	operator.beginDrain().Expect(upgradecmd.CodeNeedsHands, reasons.DrainLost)
	f.settled(v0, others...)

	operator.do("cancel")
	operator.awaitNoDrain()
	operator.beginDrain().Expect(exitOK)
}

// beginDrain starts the command drain on the member's machine.
func (m *member) beginDrain(args ...string) *reboottest.Command {
	args = append([]string{"drain", "--yes"}, args...)
	return reboottest.Begin(m.f.t, m.command(m.f.t.Context(), args...))
}

// awaitNoDrain waits until no drain is in progress, and so no absence is reserved.
func (m *member) awaitNoDrain() {
	m.f.t.Helper()
	m.awaitStatus("the drain has ended", func(s upgrade.Status) bool { return !s.RollingRestart.InProgress() })
}

// An orderBook is a single client that remembers its acknowledged orders.
type orderBook struct {
	f *fleet

	turn       int
	numbers    []int64
	lastTaken  time.Time
	longestGap time.Duration
}

// place places one order with the next member that passes its health check and takes it.
func (b *orderBook) place() error {
	var failures []error
	for range b.f.members {
		b.turn++
		m := b.f.members[b.turn%len(b.f.members)]

		err := b.placeWith(m)
		if err == nil {
			return nil
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

func (b *orderBook) placeWith(m *member) error {
	ctx := context.Background()
	if err := m.health(ctx); err != nil {
		return err
	}

	answer, err := call(ctx, http.MethodPost, "http://"+m.addr+"/orders?item="+m.Fleet)
	if err != nil {
		return err
	}
	var number int64
	if _, err := fmt.Sscanf(answer, "order %d", &number); err != nil {
		return err
	}

	if len(b.numbers) > 0 {
		b.longestGap = max(b.longestGap, time.Since(b.lastTaken))
	}
	b.lastTaken = time.Now()
	b.numbers = append(b.numbers, number)
	return nil
}

// expectStored checks that the database has every acknowledged order.
func (b *orderBook) expectStored() {
	t := b.f.t
	t.Helper()

	db, err := sql.Open("pgx", b.f.database)
	check(t, err)
	defer db.Close()

	var stored int
	const query = `SELECT count(*) FROM orders WHERE item = $1 AND id = ANY($2)`
	check(t, db.QueryRowContext(t.Context(), query, b.f.settings.Fleet, b.numbers).Scan(&stored))
	if stored == 0 || stored != len(b.numbers) {
		t.Errorf("the database has %d of %d acknowledged orders", stored, len(b.numbers))
	}
}
