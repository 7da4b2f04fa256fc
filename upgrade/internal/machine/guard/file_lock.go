package guard

import "context"

// A FileLock is an in-process mutex that is held while the files next to the binary change. Waiting for it can be
// cancelled, since a custom Replacer may hold it for a long time.
type FileLock chan struct{}

// NewFileLock returns an unlocked FileLock.
func NewFileLock() FileLock { return make(FileLock, 1) }

// Hold acquires l, or returns the cause if ctx is done first. A free lock is acquired even if ctx is already done.
func (l FileLock) Hold(ctx context.Context) error {
	// If both cases of the second select were ready, it would choose one at random.
	select {
	case l <- struct{}{}:
		return nil
	default:
	}

	select {
	case l <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Release unlocks l.
func (l FileLock) Release() { <-l }
