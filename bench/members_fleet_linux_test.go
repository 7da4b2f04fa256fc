package bench

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// The two members of a mirroredFleet that really run.
const (
	leader   = "m0001"
	original = "m0002"
)

// A mirroredFleet makes a fleet of two members look larger: each further member has written what the member original
// has. So a benchmark measures the member that it calls, and not a thousand others that share its cores.
type mirroredFleet struct {
	upgrade.Fleet
	mirrors []string // the IDs of the further members, sorted
}

func newMirroredFleet(fleet upgrade.Fleet, members int) *mirroredFleet {
	f := &mirroredFleet{Fleet: fleet}
	for i := 3; i <= members; i++ {
		f.mirrors = append(f.mirrors, fmt.Sprintf("m%04d", i))
	}
	return f
}

func (f *mirroredFleet) Record() tracking.Store { return mirroredRecord{f.Fleet.Record(), f.mirrors} }

func (f *mirroredFleet) Join(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership {
	return mirroredMembership{f.Fleet.Join(ctx, id, keys), f.mirrors}
}

type mirroredMembership struct {
	cluster.Membership
	mirrors []string
}

func (m mirroredMembership) Members(ctx context.Context) ([]cluster.Member, error) {
	members, err := m.Membership.Members(ctx)
	for _, id := range m.mirrors {
		members = append(members, cluster.Member{ID: cluster.MemberID(id), Voter: true, Healthy: true})
	}
	return members, err
}

// A mirroredRecord relies on the keys of a member having the form KIND/ID.
type mirroredRecord struct {
	tracking.Store
	mirrors []string
}

func (r mirroredRecord) Load(ctx context.Context, key string) ([]byte, tracking.Revision, error) {
	kind, id, _ := strings.Cut(key, "/")
	if _, isMirror := slices.BinarySearch(r.mirrors, id); !isMirror {
		return r.Store.Load(ctx, key)
	}

	value, revision, err := r.Store.Load(ctx, kind+"/"+original)
	return bytes.ReplaceAll(value, []byte(original), []byte(id)), revision, err
}

func (r mirroredRecord) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	keys, now, err := r.Store.Wait(ctx, since)
	for _, key := range keys {
		if kind, id, _ := strings.Cut(key, "/"); id == original {
			for _, mirror := range r.mirrors {
				keys = append(keys, kind+"/"+mirror)
			}
		}
	}
	return keys, now, err
}
