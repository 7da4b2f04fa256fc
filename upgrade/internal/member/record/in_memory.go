package record

import (
	"context"
	"errors"
	"strconv"
	"sync"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
)

// Private returns an empty in-memory Record whose only member is this one. It does not support waiting for changes. A
// fleet member that is behind uses it to upgrade itself without a shared run.
func (r *Record) Private() *Record {
	c := r.c
	c.Store = &memoryStore{values: map[string]value{}}
	c.Cluster = cluster.Single(cluster.MemberID(c.Self), "")
	c.Fleet = nil
	c.BeforeReplace = nil // catching up sends no notifications about its run
	return New(c)
}

// A memoryStore is an in-memory tracking.Store without Wait.
type memoryStore struct {
	mu     sync.Mutex
	swaps  int
	values map[string]value
}

type value struct {
	data []byte
	rev  tracking.Revision
}

func (m *memoryStore) Load(_ context.Context, key string) ([]byte, tracking.Revision, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.values[key].data, m.values[key].rev, nil
}

func (m *memoryStore) Swap(_ context.Context, key string, old tracking.Revision, data []byte) (tracking.Revision, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.values[key].rev != old {
		return "", tracking.ErrConflict
	}
	m.swaps++
	m.values[key] = value{data, tracking.Revision(strconv.Itoa(m.swaps))}
	return m.values[key].rev, nil
}

func (*memoryStore) Wait(context.Context, tracking.Revision) ([]string, tracking.Revision, error) {
	return nil, "", errors.ErrUnsupported
}
