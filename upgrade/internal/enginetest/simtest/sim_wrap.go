package simtest

import (
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// wrap replaces the backends and hooks in c with wrappers, so that the simulation can schedule, check and fail the
// Orchestrator's calls.
func (p *process) wrap(c *upgrade.Config) {
	w := p.m.w
	c.Tracking = store{p, c.Tracking}
	c.Cluster = membership{p, c.Cluster}
	c.Archives = blobs{p, c.Archives}
	c.Replacer = replacer{p, c.Replacer}
	drain, stop, ready, restart := c.Drain, c.Stop, c.Ready, c.Restart.Restart
	c.Drain = func(ctx context.Context) (func(), error) {
		var undo func()
		err := p.do(ctx, op{what: "drain"}, func() (err error) {
			undo, err = drain(ctx)
			return err
		})
		if err != nil {
			return nil, err
		}
		w.mu.Lock()
		p.drained++
		w.disturb(p)
		w.mu.Unlock()
		return func() { // not scheduled as an op, because the Orchestrator must not block here
			w.mu.Lock()
			p.drained--
			w.mu.Unlock()
			if undo != nil {
				undo()
			}
		}, nil
	}
	c.Stop = func(ctx context.Context) error {
		return p.do(ctx, op{what: "stop"}, func() error { return stop(ctx) })
	}
	c.Restart.Restart = func(ctx context.Context, path string) error {
		return p.do(ctx, op{what: "exec"}, func() error {
			if err := restart(ctx, path); err != nil {
				return err
			}
			w.mu.Lock()
			p.die("restarts")
			w.superviseLocked(p.m)
			w.mu.Unlock()
			return nil
		})
	}
	confirm := c.Restart.Confirm
	c.Restart.Confirm = func() {
		w.checkConfirm(p)
		if confirm != nil {
			confirm()
		}
	}
	c.Ready = func(ctx context.Context) error {
		err := ready(ctx)
		w.mu.Lock()
		defer w.mu.Unlock()
		if p.m.unready || p.m.trial.bad {
			err = errors.New("overloaded")
		}
		switch {
		case err != nil:
			p.notReady()
		case p.readyAt.IsZero():
			p.readyAt = time.Now()
		}
		return err
	}
}

// A store routes one process's calls to the shared record through the simulation.
type store struct {
	p *process
	s tracking.Store
}

// Load lets the simulation schedule or fail the read, and records what the process saw, for the invariant checks.
func (s store) Load(ctx context.Context, key string) (value []byte, rev tracking.Revision, err error) {
	err = s.p.do(ctx, op{what: "load", key: key}, func() (err error) {
		value, rev, err = s.s.Load(ctx, key)
		if err == nil {
			s.p.m.w.loaded(ctx, s.p, key, value)
		}
		return err
	})
	if err != nil {
		return nil, "", err
	}
	return value, rev, nil
}

// Swap lets the simulation schedule or fail the write, and checks the new value against the invariants.
func (s store) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (rev tracking.Revision, err error) {
	err = s.p.do(ctx, op{what: "swap", key: key}, func() (err error) {
		rev, err = s.s.Swap(ctx, key, old, value)
		s.p.m.w.swapped(ctx, s.p, key, value, err)
		return err
	})
	if err != nil {
		return "", err
	}
	return rev, nil
}

// Wait lets the simulation schedule both the start of the wait and, if it blocked, its return.
func (s store) Wait(ctx context.Context, since tracking.Revision) (keys []string, now tracking.Revision, err error) {
	var begun, ended int // step counts before and after the wait
	_, current, _ := s.s.Wait(ctx, "")
	err = s.p.do(ctx, op{what: "wait", soft: true, overtaken: current != since}, func() (err error) {
		begun = s.p.m.w.stepsDone()
		keys, now, err = s.s.Wait(ctx, since)
		ended = s.p.m.w.stepsDone()
		return err
	})
	if err == nil && ended != begun {
		// One change wakes all waiters. Resume them one at a time, or a race between two of them in one process would
		// make the simulation nondeterministic.
		err = s.p.do(ctx, op{what: "woken", soft: true}, func() error { return nil })
	}
	if err != nil {
		return nil, "", err
	}
	return keys, now, nil
}

// A membership routes one process's calls to the cluster through the simulation.
type membership struct {
	p *process
	c cluster.Membership
}

func (m membership) Self() cluster.MemberID { return m.c.Self() }

// Members lets the simulation schedule or fail the call, and records what the process saw, for the invariant checks.
func (m membership) Members(ctx context.Context) (all []cluster.Member, err error) {
	err = m.p.do(ctx, op{what: "members"}, func() (err error) {
		all, err = m.c.Members(ctx)
		if err == nil {
			m.p.m.w.sawMembers(ctx, m.p, all)
		}
		return err
	})
	return all, err
}

// Sync lets the simulation schedule or fail the call. It records the result, to check later that an accepted member had
// caught up and stayed ready.
func (m membership) Sync(ctx context.Context) error {
	began := time.Now()
	err := m.p.do(ctx, op{what: "sync"}, func() error { return m.c.Sync(ctx) })
	m.p.m.w.mu.Lock()
	defer m.p.m.w.mu.Unlock()

	// A call whose message was lost times out late, and says nothing if another has succeeded since.
	if err == nil {
		m.p.syncedAt = time.Now()
	} else if !m.p.syncedAt.After(began) {
		m.p.notReady()
	}
	return err
}

// notReady ends the process's current period of readiness. It remembers the longest one, to check later that a new
// binary was ready for long enough before it was accepted.
func (p *process) notReady() {
	p.longest, p.readyAt = p.longestReady(), time.Time{}
}

// TransferLeadership lets the simulation schedule the transfer, and possibly refuse, ignore or misdirect it.
func (m membership) TransferLeadership(ctx context.Context, to cluster.MemberID) error {
	return m.p.do(ctx, op{what: "transfer", key: string(to)}, func() error {
		return m.p.m.w.simulateTransfer(m.p, string(to), func() error { return m.c.TransferLeadership(ctx, to) })
	})
}

// blobs routes one process's calls to its archive store through the simulation.
type blobs struct {
	p *process
	s archive.Store
}

// Put stores a blob, once the simulation has scheduled the call and unless it injects a fault.
func (b blobs) Put(ctx context.Context, want archive.Digest, r io.Reader) (d archive.Digest, err error) {
	err = b.p.do(ctx, op{what: "put", key: short(want), soft: true}, func() (err error) {
		d, err = b.s.Put(ctx, want, r)
		return err
	})
	return d, err
}

// Open opens a blob, once the simulation has scheduled the call and unless it injects a fault.
func (b blobs) Open(ctx context.Context, d archive.Digest) (r io.ReadSeekCloser, size int64, err error) {
	err = b.p.do(ctx, op{what: "open", key: short(d), soft: true}, func() (err error) {
		r, size, err = b.s.Open(ctx, d)
		return err
	})
	return r, size, err
}

// Delete deletes a blob, once the simulation has scheduled the call and unless it injects a fault.
func (b blobs) Delete(ctx context.Context, d archive.Digest) error {
	return b.p.do(ctx, op{what: "delete", key: string(d)}, func() error { return b.s.Delete(ctx, d) })
}

// List yields the blobs sorted by digest, to keep the simulation deterministic.
func (b blobs) List(ctx context.Context) iter.Seq2[archive.Info, error] {
	return func(yield func(archive.Info, error) bool) {
		var all []archive.Info
		for info, err := range b.s.List(ctx) {
			if err != nil {
				yield(info, err)
				return
			}
			all = append(all, info)
		}
		slices.SortFunc(all, func(a, b archive.Info) int { return strings.Compare(string(a.Digest), string(b.Digest)) })
		for _, info := range all {
			if !yield(info, nil) {
				return
			}
		}
	}
}

func short(d archive.Digest) string { return string(d[:min(len(d), 15)]) }

// A replacer routes one process's calls to its upgrade.Replacer through the simulation.
type replacer struct {
	p *process
	r upgrade.Replacer
}

// Prepare writes the new binary next to the installed one, as a call that the simulation schedules and may fail.
func (r replacer) Prepare(ctx context.Context, v archive.Verified) (prepared upgrade.Prepared, err error) {
	// The op is soft, because other goroutines of the process wait for the caller. A process that dies here gets an
	// error, and does nothing after that.
	err = r.p.do(ctx, op{what: "prepare", soft: true}, func() (err error) {
		prepared, err = r.r.Prepare(ctx, v)
		return err
	})
	return prepared, err
}

// PrepareBack prepares the previous binary for a rollback, as a call that the simulation schedules and may fail.
func (r replacer) PrepareBack(ctx context.Context) (prepared upgrade.Prepared, err error) {
	err = r.p.do(ctx, op{what: "prepare", key: "back", soft: true}, func() (err error) {
		prepared, err = r.r.PrepareBack(ctx)
		return err
	})
	return prepared, err
}

// Forget deletes the previous binary, as a call that the simulation schedules and may fail.
func (r replacer) Forget(ctx context.Context) error {
	return r.p.do(ctx, op{what: "forget"}, func() error { return r.r.Forget(ctx) })
}

// Commit installs the prepared binary, as a call that the simulation schedules and may fail.
func (r replacer) Commit(ctx context.Context) error {
	return r.p.do(ctx, op{what: "commit"}, func() error { return r.r.Commit(ctx) })
}

// Discard removes the prepared binary, as a call that the simulation schedules and may fail.
func (r replacer) Discard(ctx context.Context) error {
	return r.p.do(ctx, op{what: "discard"}, func() error { return r.r.Discard(ctx) })
}

// Restore reinstalls the previous binary, as a call that the simulation schedules and may fail.
func (r replacer) Restore(ctx context.Context) error {
	return r.p.do(ctx, op{what: "restore"}, func() error { return r.r.Restore(ctx) })
}
