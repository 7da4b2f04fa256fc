package fleettest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade"
)

const (
	waitTimeout = 30 * time.Second // how long an expected event may take
	// quietPeriod is how long to watch for an event that must not happen: several heartbeats, but far less than an
	// eviction takes.
	quietPeriod  = 500 * time.Millisecond
	pollInterval = 10 * time.Millisecond // between two checks of a condition
)

// A backend is the fleet that a clause works with.
type backend struct {
	handle  func() upgrade.Fleet
	setAway func(bool) // starts or ends an outage; set only for TestOutage
}

// A process is a simulated server that has joined the fleet.
type process struct {
	upgrade.Fleet
	id   cluster.MemberID
	view cluster.Membership
	stop context.CancelFunc // ends its heartbeats
}

// keysOf returns the record keys with which the test member id joins, and which must be deleted with it.
func keysOf(id cluster.MemberID) []string {
	return []string{"report/" + string(id), "other/" + string(id)}
}

// start joins a new process to the fleet as id. It sends heartbeats until it is stopped or ctx is done.
func (f backend) start(ctx context.Context, id cluster.MemberID) *process {
	p := &process{Fleet: f.handle(), id: id}
	ctx, p.stop = context.WithCancel(ctx)
	p.view = p.Join(ctx, id, keysOf(id))
	return p
}

// form starts members, and returns once they all know each other and have written their keys.
func (f backend) form(ctx context.Context, ids ...cluster.MemberID) (all []*process, err error) {
	for _, id := range ids {
		all = append(all, f.start(ctx, id))
	}
	if err := awaitAllHealthy(ctx, all...); err != nil {
		return nil, err
	}
	for _, p := range all {
		if err := p.write(ctx, keysOf(p.id)...); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// awaitAllHealthy waits until every process sees every process as healthy.
func awaitAllHealthy(ctx context.Context, all ...*process) error {
	return until(ctx, func() error {
		for _, p := range all {
			for _, other := range all {
				if err := p.checkState(ctx, other.id, healthy); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// A memberState is how a member appears in the result of Members.
type memberState string

const (
	healthy memberState = "healthy"
	silent  memberState = "listed, and not healthy"
	gone    memberState = "not listed"
)

func (p *process) members(ctx context.Context) ([]cluster.Member, error) {
	members, err := p.view.Members(ctx)
	if err != nil {
		return nil, fmt.Errorf("Members of %s: %w", p.id, err)
	}
	return members, nil
}

// checkState returns an error unless p sees member id in one of the states in want.
func (p *process) checkState(ctx context.Context, id cluster.MemberID, want ...memberState) error {
	members, err := p.members(ctx)
	if err != nil {
		return err
	}
	got := gone
	if i := slices.IndexFunc(members, func(m cluster.Member) bool { return m.ID == id }); i >= 0 {
		got = silent
		if members[i].Healthy {
			got = healthy
		}
	}
	if !slices.Contains(want, got) {
		return fmt.Errorf("in the view of %s, %s is %s; want %q", p.id, id, got, want)
	}
	return nil
}

// awaitState waits until p sees member id in one of the states in want.
func (p *process) awaitState(ctx context.Context, id cluster.MemberID, want ...memberState) error {
	return until(ctx, func() error { return p.checkState(ctx, id, want...) })
}

// write stores a fixed value under each of the record keys.
func (p *process) write(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		_, old, err := p.Record().Load(ctx, key)
		if err == nil {
			_, err = p.Record().Swap(ctx, key, old, []byte("value"))
		}
		if err != nil {
			return fmt.Errorf("%s writes %q: %w", p.id, key, err)
		}
	}
	return nil
}

// checkKeys checks that the keys still hold the value from write if kept is true, and that they are empty otherwise.
func (p *process) checkKeys(ctx context.Context, kept bool, keys ...string) error {
	for _, key := range keys {
		value, _, err := p.Record().Load(ctx, key)
		switch {
		case err != nil:
			return fmt.Errorf("%s loads %q: %w", p.id, key, err)
		case kept && string(value) != "value":
			return fmt.Errorf("the key %q has lost its value", key)
		case !kept && len(value) > 0:
			return fmt.Errorf("the key %q is still there", key)
		}
	}
	return nil
}

// until polls ok until it returns nil. After waitTimeout, or when ctx is done, it returns the last error.
func until(ctx context.Context, ok func() error) error {
	for end := time.Now().Add(waitTimeout); ; time.Sleep(pollInterval) {
		err := ok()
		if err == nil {
			return nil
		}
		if time.Now().After(end) || ctx.Err() != nil {
			return fmt.Errorf("after %v still: %w", waitTimeout, err)
		}
	}
}

// throughout polls ok for the duration d, and returns its first error.
func throughout(d time.Duration, ok func() error) error {
	for end := time.Now().Add(d); ; time.Sleep(pollInterval) {
		if err := ok(); err != nil || time.Now().After(end) {
			return err
		}
	}
}

var errHangs = errors.New("the call does not return")

// within returns the result of f, or errHangs if f takes longer than d.
func within(d time.Duration, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-time.After(d):
		return errHangs
	}
}
