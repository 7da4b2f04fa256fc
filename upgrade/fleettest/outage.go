package fleettest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
)

// outageClauses returns the rules that a fleet backend must obey during and after an outage. Those marked timed depend
// on timing, and are retried if they fail.
func outageClauses() []clause {
	return []clause{
		{"calls fail", "While the backend is away calls fail, in bounded time even if ctx has no deadline.", callsFail, once},
		{"calls work again", "Calls work again once the backend is back, and Wait has missed nothing.", callsWorkAgain, once},
		{"join while away", "Join returns at once. Members fails until the backend is back and has the member.", joinsLater, timed},
		{"no silence", "Time in which the backend was away is no silence.", noSilence, timed},
	}
}

// duringOutage calls during while the backend is unreachable.
func (f backend) duringOutage(during func() error) error {
	f.setAway(true)
	defer f.setAway(false)
	return during()
}

// awaitMembersError waits until Members fails for p. Members responds from memory, so it may need a heartbeat to notice
// an outage.
func (p *process) awaitMembersError(ctx context.Context) error {
	return until(ctx, func() error {
		if _, err := p.members(ctx); err == nil {
			return fmt.Errorf("Members of %s answers", p.id)
		}
		return nil
	})
}

// callsFail checks that during an outage every call fails in bounded time, with an error that cannot be mistaken for a
// result.
func callsFail(ctx context.Context, f backend) error {
	all, err := f.form(ctx, "a")
	if err != nil {
		return err
	}
	a := all[0]
	since, err := a.position(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // no deadline
	defer cancel()
	waited := make(chan error, 1)
	go func() {
		var err error
		for err == nil {
			_, since, err = a.Record().Wait(ctx, since)
		}
		waited <- err
	}()
	time.Sleep(quietPeriod) // there is no signal that the call has begun to wait
	d := archive.DigestOf([]byte("an archive"))
	calls := []struct {
		name string
		call func() error
	}{
		{"a Wait that is under way", func() error { return <-waited }},
		{"Wait", func() error { _, err := a.position(ctx); return err }},
		{"Load", func() error { _, _, err := a.Record().Load(ctx, "run"); return err }},
		{"Swap", func() error { _, err := a.Record().Swap(ctx, "run", "", []byte("value")); return err }},
		{"Put", func() error { _, err := a.Archives().Put(ctx, d, strings.NewReader("an archive")); return err }},
		{"Open", func() error { _, _, err := a.Archives().Open(ctx, d); return err }},
		{"Delete", func() error { return a.Archives().Delete(ctx, d) }},
		{"List", func() error {
			for _, err := range a.Archives().List(ctx) {
				return err
			}
			return nil
		}},
		{"Leave", func() error { return a.Leave(ctx, "nobody") }},
	}
	return f.duringOutage(func() error {
		wrong := make([]error, len(calls))
		var wg sync.WaitGroup
		for i, c := range calls {
			wg.Go(func() {
				err := within(waitTimeout, c.call)
				if err == nil || errors.Is(err, errHangs) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, tracking.ErrConflict) {
					wrong[i] = fmt.Errorf("%s while the backend is away = %v; want an error that is no answer", c.name, err)
				}
			})
		}
		wg.Wait()
		return errors.Join(append(wrong, a.awaitMembersError(ctx))...)
	})
}

// callsWorkAgain checks that calls succeed after an outage, and that Wait still reports a write from before it.
func callsWorkAgain(ctx context.Context, f backend) error {
	all, err := f.form(ctx, "a", "b")
	if err != nil {
		return err
	}
	a, b := all[0], all[1]
	since, err := a.position(ctx)
	if err != nil {
		return err
	}
	if err := b.write(ctx, "run"); err != nil {
		return err
	}
	// Another clause tests that the calls fail.
	_ = f.duringOutage(func() error { return errors.Join(a.awaitMembersError(ctx), b.awaitMembersError(ctx)) })
	if err := awaitAllHealthy(ctx, a, b); err != nil {
		return err
	}
	if _, _, err := leaderOf(ctx, all); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*waitTimeout)
	defer cancel()
	return until(ctx, func() error {
		if _, err := a.Archives().Put(ctx, "", strings.NewReader("an archive")); err != nil {
			return fmt.Errorf("Put: %w", err)
		}
		keys, now, err := a.Record().Wait(ctx, since)
		if err != nil {
			return fmt.Errorf("Wait from before a swap and an outage: %w", err)
		}
		if keys != nil && !slices.Contains(keys, "run") {
			since = now
			return fmt.Errorf("Wait from before a swap of \"run\" and an outage names %q", keys)
		}
		return a.write(ctx, "run")
	})
}

// joinsLater checks that Join returns immediately during an outage, and takes effect once the outage ends.
func joinsLater(ctx context.Context, f backend) error {
	a := &process{id: "a"}
	err := f.duringOutage(func() error {
		a.Fleet = f.handle()
		if err := within(quietPeriod, func() error { a.view = a.Join(ctx, a.id, nil); return nil }); err != nil {
			return fmt.Errorf("Join while the backend is away: %w", err)
		}
		if err := within(waitTimeout, func() error { _, err := a.members(ctx); return err }); err == nil || errors.Is(err, errHangs) {
			return fmt.Errorf("Members of a process that has never reached the backend = %v, want an error", err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return awaitAllHealthy(ctx, a, f.start(ctx, "b"))
}

// noSilence checks that an outage does not count toward eviction. It measures how long an eviction takes, and then
// causes a longer outage. Member c stops when the outage begins, as if it restarted, so that it cannot escape eviction
// with a quick heartbeat afterwards.
func noSilence(ctx context.Context, f backend) error {
	all, err := f.form(ctx, "a", "b", "c", "d")
	if err != nil {
		return err
	}
	a, b, c, d := all[0], all[1], all[2], all[3]
	began := time.Now()
	d.stop()
	if err := a.awaitState(ctx, "d", gone); err != nil {
		return err
	}
	outage := time.Since(began) + quietPeriod
	_ = f.duringOutage(func() error {
		c.stop()
		time.Sleep(outage)
		return nil
	})
	if err := awaitAllHealthy(ctx, a, b); err != nil {
		return err
	}
	err = throughout(quietPeriod, func() error { return a.checkState(ctx, "c", healthy, silent) })
	if err == nil {
		// Retry, because a pool may still hold broken connections.
		err = until(ctx, func() error { _, err := a.position(ctx); return err })
	}
	if err := errors.Join(err, a.checkKeys(ctx, true, slices.Concat(keysOf("a"), keysOf("b"), keysOf("c"))...)); err != nil {
		return fmt.Errorf("after an outage of %v: %w", outage.Round(time.Millisecond), err)
	}
	if err := a.awaitState(ctx, "c", gone); err != nil {
		return fmt.Errorf("silence does not count again after an outage: %w", err)
	}
	return nil
}
