package integrity

import (
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
)

// A source provides this member's checksum at a marked log position. It is a replica.Observer or a hook.
type source interface {
	Checksums() bool
	Expect(marker string)
	Checksum(ctx context.Context, marker string) (replica.Checksum, error)
}

// A hook gets checksums from Config.Checksum, after the marker was applied.
type hook struct {
	c     Config
	calls *cutoff.Hook
}

// Checksums reports that checksums of the replicated state are available, since the application has set the hook.
func (hook) Checksums() bool { return true }

// Expect does nothing: the application's hook needs no advance notice of the log position to be compared.
func (hook) Expect(string) {}

// Checksum returns the checksum of this member's state, for comparison with other replicas. marker is a random value
// whose write identifies the log position to compare. Checksum waits until this member has applied the write of marker,
// and then calls the application's Checksum hook with the revision of that write. It looks the marker up in this
// member's store, since only that store can interpret its revisions.
func (h hook) Checksum(ctx context.Context, marker string) (replica.Checksum, error) {
	ctx, cancel := wait.Within(ctx, limits.ChecksumTimeout/2) // the witnesses need the other half afterwards
	defer cancel()

	at, err := h.awaitMarker(ctx, marker)
	if err != nil {
		return replica.Checksum{}, err
	}

	var checksum replica.Checksum
	err = h.calls.Call(ctx, cutoff.Checksum, func(ctx context.Context) error {
		scheme, sum, err := h.c.Checksum(ctx, at)
		if err != nil {
			return err
		}

		// Copy the sum before the next call can begin, since the application may reuse its buffer.
		checksum, err = replica.NewChecksum(scheme, sum)
		return err
	})
	switch {
	case errors.Is(err, cutoff.ErrAbandoned):
		return replica.Checksum{}, fmt.Errorf("its checksum is not ready: %w", err)
	case err != nil:
		return replica.Checksum{}, err
	case len(checksum.Sum) == 0:
		return replica.Checksum{}, errors.New("its Checksum returned an empty sum")
	}
	return checksum, nil
}

// awaitMarker waits until this member has applied the write of marker, and returns the revision of that write.
func (h hook) awaitMarker(ctx context.Context, marker string) (tracking.Revision, error) {
	value, at, err := h.c.Store.Load(ctx, markerKey)
	if err != nil {
		return at, fmt.Errorf("read the marked log position: %w", err)
	}
	if string(value) != marker {
		return at, errors.New("another comparison has marked a later log position")
	}

	// The leader may have answered Load.
	if err := h.c.Cluster.Sync(ctx); err != nil {
		return at, fmt.Errorf("catch up with the marked log position: %w", err)
	}
	return at, nil
}
