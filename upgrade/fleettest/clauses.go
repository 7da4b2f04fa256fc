package fleettest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

// fleetClauses returns the rules that TestFleet checks on a fleet backend. Those marked timed depend on timing, and are
// retried if they fail.
func fleetClauses() []clause {
	return []clause{
		{"join", "Join makes id a member at any time, and all come to see it as healthy.", joins, once},
		{"whole view", "Members waits for the first attempt to join: it never shows a part of the fleet as the whole.", wholeView, timed},
		{"voters", "Every member is a voter, healthy or not.", voters, once},
		{"heartbeats", "A member is healthy, and keeps its keys, until the ctx of its Join is done.", heartbeats, timed},
		{"silent", "A member that falls silent is not healthy, and stays a member for a while.", fallsSilent, timed},
		{"restart", "A silent member stays for long enough to restart, and so do its keys.", restarts, timed},
		{"evicted", "A member that stays silent is evicted. Its keys are removed with it, and no others.", evicted, timed},
		{"leave", "Leave removes the member and its keys at once, and no others.", leaves, timed},
		{"leave of nobody", "It is no error if the member that leaves is not there.", unknownMemberLeaves, once},
		{"leave is lasting", "No heartbeat that is still under way brings back a member that has left.", leaveLasts, once},
		{"silent leader", "If the leader falls silent a healthy member takes over, before the eviction.", silentLeader, timed},
		{"leader leaves", "If the leader leaves, a healthy member takes over.", leaderLeaves, once},
		{"joins again", "A process that finds itself removed joins again; its next Wait reports any key.", rejoins, once},
		{"barrier", "Two calls of Wait from \"\" return the same place if no key has changed between them, and only then.", barrier, timed},
		{"shared archives", "All processes share the archives.", sharedArchives, once},
	}
}

// joins checks that members with unusual IDs can join one after another, and that all see each other as healthy.
func joins(ctx context.Context, f backend) error {
	var all []*process
	for _, id := range []cluster.MemberID{"b", "host-1.example:7001", "a 'ü' \\%"} {
		p := &process{Fleet: f.handle(), id: id}
		p.view = p.Join(ctx, id, nil)
		if self := p.view.Self(); self != id {
			return fmt.Errorf("Self = %q after a Join as %q", self, id)
		}
		all = append(all, p)
		if err := awaitAllHealthy(ctx, all...); err != nil {
			return err
		}
	}
	return nil
}

// wholeView checks that the first call of Members after Join lists every member.
func wholeView(ctx context.Context, f backend) error {
	if _, err := f.form(ctx, "a", "b"); err != nil {
		return err
	}
	members, err := f.start(ctx, "c").members(ctx)
	if err != nil {
		return fmt.Errorf("right after Join: %w", err)
	}
	if len(members) != 3 {
		return fmt.Errorf("the first view of the third member is %+v", members)
	}
	return nil
}

// voters checks that every member is a voter, even after its heartbeats have stopped.
func voters(ctx context.Context, f backend) error {
	all, err := f.form(ctx, "a", "b")
	if err != nil {
		return err
	}
	vote := func() error {
		members, err := all[0].members(ctx)
		if i := slices.IndexFunc(members, func(m cluster.Member) bool { return !m.Voter }); i >= 0 {
			return fmt.Errorf("%+v is no voter", members[i])
		}
		return err
	}
	if err := vote(); err != nil {
		return err
	}
	all[1].stop()
	if err := all[0].awaitState(ctx, "b", silent, gone); err != nil {
		return err
	}
	return vote()
}

// heartbeats checks that two live members stay healthy and keep their keys for as long as it takes to evict a third.
func heartbeats(ctx context.Context, f backend) error {
	all, err := f.form(ctx, "a", "b", "c")
	if err != nil {
		return err
	}
	a, b := all[0], all[1]
	all[2].stop()
	var wrong error
	_ = until(ctx, func() error { // another clause tests the eviction
		if wrong = errors.Join(a.checkState(ctx, "b", healthy), b.checkState(ctx, "a", healthy)); wrong != nil {
			return nil
		}
		return a.checkState(ctx, "c", gone)
	})
	return errors.Join(wrong, a.checkKeys(ctx, true, keysOf("a")...), a.checkKeys(ctx, true, keysOf("b")...))
}

// fallsSilent checks that a member whose heartbeats stop becomes unhealthy, but stays listed for a while.
func fallsSilent(ctx context.Context, f backend) error {
	all, err := f.form(ctx, "a", "b")
	if err != nil {
		return err
	}
	all[1].stop()
	if err := all[0].awaitState(ctx, "b", silent, gone); err != nil {
		return err
	}
	return throughout(quietPeriod, func() error { return all[0].checkState(ctx, "b", silent) })
}

// restarts checks that a member that rejoins before its eviction stays a member and keeps its keys.
func restarts(ctx context.Context, f backend) error {
	all, err := f.form(ctx, "a", "b", "c")
	if err != nil {
		return err
	}
	a := all[0]
	all[1].stop()
	all[2].stop()
	if err := a.awaitState(ctx, "b", silent, gone); err != nil {
		return err
	}
	b := f.start(ctx, "b")
	if err := awaitAllHealthy(ctx, a, b); err != nil {
		return err
	}
	_ = a.awaitState(ctx, "c", gone) // without its restart, b would have been evicted by now
	return errors.Join(a.checkState(ctx, "b", healthy), b.checkKeys(ctx, true, keysOf("b")...))
}

// checkRemoval calls remove to remove member b, and checks that only b and its keys are gone. Member b2 catches
// backends that delete by prefix.
func checkRemoval(ctx context.Context, f backend, remove func(a, b *process) error) error {
	all, err := f.form(ctx, "a", "b", "b2")
	if err != nil {
		return err
	}
	a, b := all[0], all[1]
	if err := b.write(ctx, "run"); err != nil {
		return err
	}
	b.stop()
	if err := remove(a, b); err != nil {
		return err
	}
	return errors.Join(
		a.checkKeys(ctx, false, keysOf("b")...),
		a.checkKeys(ctx, true, slices.Concat(keysOf("a"), keysOf("b2"), []string{"run"})...),
		f.start(ctx, "new").checkState(ctx, "b", gone), // the views of the others may be stale
		all[2].awaitState(ctx, "b", gone),
		a.write(ctx, keysOf("b")...), // the ID may be used again
	)
}

// evicted checks that a member without heartbeats is eventually removed with its keys.
func evicted(ctx context.Context, f backend) error {
	return checkRemoval(ctx, f, func(a, _ *process) error { return a.awaitState(ctx, "b", gone) })
}

// leaves checks that Leave removes a member with its keys.
func leaves(ctx context.Context, f backend) error {
	return checkRemoval(ctx, f, func(_, b *process) error { return b.leave(ctx) })
}

// leave stops the heartbeats of p and leaves the fleet, as a process does at shutdown.
func (p *process) leave(ctx context.Context) error {
	p.stop()
	if err := p.Leave(ctx, p.id); err != nil {
		return fmt.Errorf("Leave of %s: %w", p.id, err)
	}
	return nil
}

// unknownMemberLeaves checks that Leave succeeds for a member that never joined or has already left.
func unknownMemberLeaves(ctx context.Context, f backend) error {
	if err := f.handle().Leave(ctx, "nobody"); err != nil {
		return fmt.Errorf("Leave in an empty fleet, without a Join: %w", err)
	}
	all, err := f.form(ctx, "a")
	if err != nil {
		return err
	}
	return errors.Join(all[0].leave(ctx), all[0].leave(ctx))
}

// leaveLasts checks that a heartbeat in flight does not add a member again after Leave. Members leave at various delays
// after Join, mostly during their first heartbeat.
func leaveLasts(ctx context.Context, f backend) error {
	var left []cluster.MemberID
	for _, after := range []time.Duration{0, 200 * time.Microsecond, time.Millisecond, 5 * time.Millisecond, 100 * time.Millisecond} {
		p := f.start(ctx, cluster.MemberID(fmt.Sprint("after-", after.Microseconds())))
		time.Sleep(after)
		if err := p.leave(ctx); err != nil {
			return err
		}
		left = append(left, p.id)
	}
	a := f.start(ctx, "a")
	return throughout(quietPeriod, func() error {
		for _, id := range left {
			if err := a.checkState(ctx, id, gone); err != nil {
				return err
			}
		}
		return nil
	})
}

// leaderOf waits until all processes agree that one of them is the leader, and returns it and the others.
func leaderOf(ctx context.Context, all []*process) (leader *process, others []*process, err error) {
	err = until(ctx, func() error {
		var seen []cluster.MemberID
		for _, p := range all {
			members, err := p.members(ctx)
			if err != nil {
				return err
			}
			i := slices.IndexFunc(members, func(m cluster.Member) bool { return m.Leader })
			if i < 0 {
				return fmt.Errorf("%s sees no leader", p.id)
			}
			seen = append(seen, members[i].ID)
		}
		i := slices.IndexFunc(all, func(p *process) bool { return p.id == seen[0] })
		if i < 0 || len(slices.Compact(slices.Clone(seen))) > 1 {
			return fmt.Errorf("the members that are there see the leaders %q", seen)
		}
		leader, others = all[i], slices.Delete(slices.Clone(all), i, i+1)
		return nil
	})
	return leader, others, err
}

// silentLeader checks that a healthy member replaces a leader whose heartbeats stop, before that one is evicted.
func silentLeader(ctx context.Context, f backend) error {
	all, err := f.form(ctx, "a", "b", "c")
	if err != nil {
		return err
	}
	old, others, err := leaderOf(ctx, all)
	if err != nil {
		return err
	}
	old.stop()
	leader, _, err := leaderOf(ctx, others)
	if err != nil {
		return fmt.Errorf("%s led and has fallen silent: %w", old.id, err)
	}
	if err := leader.checkState(ctx, old.id, healthy, silent); err != nil {
		return fmt.Errorf("when %s has taken over: %w", leader.id, err)
	}
	return nil
}

// leaderLeaves checks that another member takes over each time the leader leaves.
func leaderLeaves(ctx context.Context, f backend) error {
	all, err := f.form(ctx, "a", "b", "c")
	if err != nil {
		return err
	}
	for len(all) > 0 {
		leader, others, err := leaderOf(ctx, all)
		if err != nil {
			return fmt.Errorf("with %d of 3 members left: %w", len(all), err)
		}
		if err := leader.leave(ctx); err != nil {
			return err
		}
		all = others
	}
	return nil
}

// position returns the current revision of the record, from which p can wait for changes.
func (p *process) position(ctx context.Context) (tracking.Revision, error) {
	_, now, err := p.Record().Wait(ctx, "")
	if err != nil {
		return "", fmt.Errorf("Wait of %s from \"\": %w", p.id, err)
	}
	return now, nil
}

// rejoins checks that an evicted process joins again, and that its next Wait reports any key as changed. Another
// process simulates the eviction by calling Leave.
func rejoins(ctx context.Context, f backend) error {
	all, err := f.form(ctx, "a", "b")
	if err != nil {
		return err
	}
	a, b := all[0], all[1]
	since, err := b.position(ctx)
	if err != nil {
		return err
	}
	if err := a.Leave(ctx, "b"); err != nil {
		return fmt.Errorf("Leave of b by a: %w", err)
	}
	if err := awaitAllHealthy(ctx, f.start(ctx, "new"), b); err != nil { // "new" cannot have a stale view
		return fmt.Errorf("b was removed while its process lives: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	if keys, _, err := b.Record().Wait(ctx, since); keys != nil || err != nil {
		return fmt.Errorf("Wait of a process that has joined again = %q, %v; want nil for any key", keys, err)
	}
	return nil
}

// barrier checks that the token which Wait returns changes with every write to the record, and not with heartbeats. Two
// equal tokens thus prove that nothing was written in between.
func barrier(ctx context.Context, f backend) error {
	all, err := f.form(ctx, "a", "b")
	if err != nil {
		return err
	}
	a, b := all[0], all[1]
	for _, writer := range []*process{b, a, b, nil} {
		before, err := a.position(ctx)
		if err != nil {
			return err
		}
		if writer == nil {
			time.Sleep(quietPeriod)
		} else if err := writer.write(ctx, "run"); err != nil {
			return err
		}
		switch now, err := a.position(ctx); {
		case err != nil:
			return err
		case writer == nil && now != before:
			return fmt.Errorf("the place has moved from %q to %q with nothing but heartbeats", before, now)
		case writer != nil && now == before:
			return fmt.Errorf("a is still at the place %q after a swap of %s", now, writer.id)
		}
	}
	return nil
}

// sharedArchives checks that one process can read an archive that another has stored.
func sharedArchives(ctx context.Context, f backend) error {
	const content = "an archive"
	d, err := f.handle().Archives().Put(ctx, "", strings.NewReader(content))
	if err != nil {
		return fmt.Errorf("Put: %w", err)
	}
	r, _, err := f.handle().Archives().Open(ctx, d)
	if err != nil {
		return fmt.Errorf("Open by another process: %w", err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); string(got) != content || err != nil {
		return fmt.Errorf("another process reads %q, %v; want %q", got, err, content)
	}
	return nil
}
