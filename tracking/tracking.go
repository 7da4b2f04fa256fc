package tracking

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
)

// ErrConflict is returned by Swap, possibly wrapped, if the value has changed since it
// was loaded.
var ErrConflict = errors.New("the value has changed")

// ErrFormat is returned, possibly wrapped, for a value in a newer format than this library version supports. Do not act
// on such a value, and do not overwrite it.
var ErrFormat = errors.New("written by a newer release")

// ErrDamaged is returned, possibly wrapped, for corrupt stored data: truncated, altered by a failing disk, or edited
// manually. Such data are never treated as an empty value, because that would lose a running upgrade.
var ErrDamaged = errors.New("damaged")

// A Revision identifies one version of a key's value, for compare-and-swap. It is opaque outside the [Store] that
// issued it. A key that was never written has the revision "".
type Revision string

// A Store is a small key-value store for the upgrade state. All members of a cluster share it, and replace its values
// by compare-and-swap.
//
// A key has 1 to [MaxKey] bytes from A-Za-z0-9._/-, and keys are compared byte by byte. A value has at most [MaxValue]
// arbitrary bytes. A call with an invalid key or a larger value changes nothing, and its error wraps [fs.ErrInvalid].
// Use [Check] to enforce this.
//
// Calls must be linearizable across all members of the cluster, and across their
// restarts. Implementations must be safe for concurrent use, and return promptly once ctx
// is done; the error then wraps its cause. A call whose ctx was done before it began has
// no effect.
//
// Package trackingtest tests this contract.
type Store interface {
	// Load returns the value of key and its revision: nil and "" if it never
	// had one. The caller owns the slice.
	Load(ctx context.Context, key string) (value []byte, rev Revision, err error)

	// Swap replaces the value of key if its revision is old, and returns the new revision. Otherwise it changes
	// nothing, and the error wraps ErrConflict. After any other error, the swap may or may not have happened. After
	// success, the value is durable. The Store does not retain the slice.
	//
	// Keys cannot be deleted, only emptied by writing an empty value. An emptied key still has a revision, and no
	// revision is ever issued twice for a key.
	Swap(ctx context.Context, key string, old Revision, value []byte) (Revision, error)

	// Wait blocks until a value has changed after since, a position returned by an earlier Wait. It returns the keys
	// that may have changed (nil means any key), and the position for the next call, which is never "". It returns at
	// once if since is "" or is no longer known to the Store.
	//
	// Successive calls miss no change, even if swaps become visible out of order. Wait may occasionally return without
	// a change, but not continually. When ctx is done, the error wraps its cause.
	Wait(ctx context.Context, since Revision) (keys []string, now Revision, err error)
}

// Size limits that every [Store] supports and enforces.
const (
	MaxKey   = 200       // maximum length of a key in bytes
	MaxValue = 512 << 10 // maximum length of a value in bytes
)

// Check returns an error that wraps [fs.ErrInvalid] if key or value is not valid for a [Store]. Implementations call it
// at the start of Swap, and with a nil value at the start of Load.
func Check(key string, value []byte) error {
	if key == "" || len(key) > MaxKey {
		return fmt.Errorf("tracking: key of %d bytes, want 1 to %d: %w", len(key), MaxKey, fs.ErrInvalid)
	}
	for _, c := range []byte(key) {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		case c == '.', c == '_', c == '/', c == '-':
		default:
			return fmt.Errorf("tracking: key %q: byte %q is not of [A-Za-z0-9._/-]: %w", key, c, fs.ErrInvalid)
		}
	}
	if len(value) > MaxValue {
		return fmt.Errorf("tracking: value of %s: %d bytes, more than %d: %w", key, len(value), MaxValue, fs.ErrInvalid)
	}
	return nil
}
