package guard

import "context"

// A FileLock is held while the files beside the program change. Whoever waits for it can
// give up, since a Replacer of the host's own may take long.
type FileLock chan struct{}

// NewFileLock returns one that nobody holds.
func NewFileLock() FileLock { return make(FileLock, 1) }

// Hold takes l, or says why ctx ended before. It takes one that is free in any case.
func (l FileLock) Hold(ctx context.Context) error {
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

// Release lets the next one take l.
func (l FileLock) Release() { <-l }
