package trackingtest

import (
	"context"
	"errors"

	"github.com/leaderlast/leaderlast/tracking"
)

// Operation names that [Faulty] passes to its fault function, one for each method of a Store.
const (
	OpLoad = "load"
	OpSwap = "swap"
	OpWait = "wait"
)

// Faulty wraps s to inject errors. Before each call, fault decides whether the call reaches s (apply), and which error
// replaces its result. The op is [OpLoad], [OpSwap] or [OpWait], and key is "" for a Wait.
//
// Returning true with an error simulates a lost reply: a swap takes effect although it reports a failure. Returning
// false fails the call even with a nil error. The fault function must be safe for concurrent use. It may block, but
// needs its own context for that.
func Faulty(s tracking.Store, fault func(op, key string) (apply bool, err error)) tracking.Store {
	return faulty{s, fault}
}

type faulty struct {
	s     tracking.Store
	fault func(op, key string) (bool, error)
}

// intercept injects faults into a store operation. f.fault decides whether call runs, and which error replaces its
// result, so an operation can take effect and still appear to fail.
func (f faulty) intercept(op, key string, call func() error) error {
	apply, err := f.fault(op, key)
	if apply {
		if e := call(); err == nil {
			return e
		}
	}
	if !apply && err == nil {
		return errors.New("trackingtest: a fault without an error")
	}
	return err
}

func (f faulty) Load(ctx context.Context, key string) (value []byte, rev tracking.Revision, err error) {
	err = f.intercept(OpLoad, key, func() (err error) {
		value, rev, err = f.s.Load(ctx, key)
		return err
	})
	if err != nil {
		return nil, "", err
	}
	return value, rev, nil
}

func (f faulty) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (rev tracking.Revision, err error) {
	err = f.intercept(OpSwap, key, func() (err error) {
		rev, err = f.s.Swap(ctx, key, old, value)
		return err
	})
	if err != nil {
		return "", err
	}
	return rev, nil
}

func (f faulty) Wait(ctx context.Context, since tracking.Revision) (keys []string, now tracking.Revision, err error) {
	err = f.intercept(OpWait, "", func() (err error) {
		keys, now, err = f.s.Wait(ctx, since)
		return err
	})
	if err != nil {
		return nil, "", err
	}
	return keys, now, nil
}
