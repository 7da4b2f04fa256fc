package integrity

import (
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/wait"
)

// A source provides this member's checksum at a marked log position. It is a replica.Observer or a hook.
type source interface {
	Checksums() bool
	Expect(marker string)
	Checksum(ctx context.Context, marker string) (replica.Checksum, error)
}

// A hook gets checksums from Config.Checksum, after the marker was applied.
type hook struct {
	c       Config
	calling chan struct{} // holds a value during a call, so that calls that hang do not pile up
}

// Checksums reports that checksums of the replicated state are available, since the application has set the hook.
func (hook) Checksums() bool { return true }

// Expect does nothing: the application's hook needs no advance notice of the log position to be compared.
func (hook) Expect(string) {}

// Checksum returns the checksum of this member's state, for comparison with other replicas. marker is a random value
// whose write identifies the log position to compare. Checksum waits until this member has applied the write of marker,
// and then calls the application's Checksum hook with the revision of that write. It looks the marker up in this
// member's store, since only that store can interpret its revisions.
func (h hook) Checksum(ctx context.Context, marker string) (none replica.Checksum, err error) {
	ctx, cancel := wait.Within(ctx, limits.ChecksumTimeout/2) // the witnesses need the other half afterwards
	defer cancel()
	value, at, err := h.c.Store.Load(ctx, markerKey)
	if err != nil {
		return none, fmt.Errorf("read the marked log position: %w", err)
	}
	if string(value) != marker {
		return none, errors.New("another comparison has marked a later log position")
	}
	if err := h.c.Cluster.Sync(ctx); err != nil { // the leader may have answered Load
		return none, fmt.Errorf("catch up with the marked log position: %w", err)
	}
	select {
	case h.calling <- struct{}{}:
	case <-ctx.Done():
		return none, fmt.Errorf("an earlier call of its Checksum has not returned: %w", context.Cause(ctx))
	}
	var sum replica.Checksum
	done := make(chan error, 1)
	go func() {
		defer func() { <-h.calling }()
		var err error
		sum, err = replica.Compute(func() (string, []byte, error) { return h.c.Checksum(ctx, at) })
		if err == nil && len(sum.Sum) == 0 {
			err = errors.New("its Checksum returned an empty sum")
		}
		done <- err
	}()
	select {
	case err := <-done:
		return sum, err
	case <-ctx.Done():
		return none, fmt.Errorf("its checksum is not ready: %w", context.Cause(ctx))
	}
}
