package fleettest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// A broken is a Fleet with one defect. Each non-nil field replaces that part of its Handle.
type broken struct {
	*Handle
	store tracking.Store
	blobs archive.Store
	join  func(context.Context, cluster.MemberID, []string) cluster.Membership
	leave func(context.Context, cluster.MemberID) error
	view  func([]cluster.Member, error) ([]cluster.Member, error)
	wait  func(context.Context, tracking.Revision) ([]string, tracking.Revision, error)
}

func (b *broken) Record() tracking.Store {
	if b.wait != nil {
		return brokenWait{b.store, b}
	}
	return b.store
}

func (b *broken) Archives() archive.Store { return b.blobs }

func (b *broken) Join(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership {
	if b.view != nil {
		return brokenView{b.join(ctx, id, keys), b}
	}
	return b.join(ctx, id, keys)
}

func (b *broken) Leave(ctx context.Context, id cluster.MemberID) error { return b.leave(ctx, id) }

type brokenWait struct {
	tracking.Store
	b *broken
}

func (w brokenWait) Wait(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
	return w.b.wait(ctx, since)
}

type brokenView struct {
	cluster.Membership
	b *broken
}

func (v brokenView) Members(ctx context.Context) ([]cluster.Member, error) {
	return v.b.view(v.Membership.Members(ctx))
}

// each makes b apply f to every member that it lists.
func (b *broken) each(f func(*cluster.Member)) {
	b.view = func(all []cluster.Member, err error) ([]cluster.Member, error) {
		for i := range all {
			f(&all[i])
		}
		return all, err
	}
}

// joinsWith makes b join with modified keys.
func (b *broken) joinsWith(change func([]string) []string) {
	b.join = func(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership {
		return b.Handle.Join(ctx, id, change(keys))
	}
}

// firstLeader makes b report the first leader that it saw, as long as keep returns true.
func (b *broken) firstLeader(keep func(listed bool) bool) {
	var first cluster.MemberID
	b.view = func(all []cluster.Member, err error) ([]cluster.Member, error) {
		if first == "" && err == nil {
			first = all[slices.IndexFunc(all, func(m cluster.Member) bool { return m.Leader })].ID
		}
		if keep(slices.ContainsFunc(all, func(m cluster.Member) bool { return m.ID == first })) {
			for i := range all {
				all[i].Leader = all[i].ID == first
			}
		}
		return all, err
	}
}

type brokenFleet struct {
	clause, does string
	ruin         func(b *broken)
}

func brokenMembers() []brokenFleet {
	return []brokenFleet{
		{"join", "changes IDs", func(b *broken) {
			b.join = func(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership {
				return b.Handle.Join(ctx, cluster.MemberID(strings.ReplaceAll(string(id), "'", "")), keys)
			}
		}},
		{"whole view", "begins with itself alone", func(b *broken) {
			began := time.Now()
			b.view = func(all []cluster.Member, err error) ([]cluster.Member, error) {
				return slices.DeleteFunc(all, func(m cluster.Member) bool { return m.ID != b.id && time.Since(began) < pollInterval }), err
			}
		}},
		{"whole view", "does not wait for its first attempt", func(b *broken) {
			b.SetAway(true)
			time.AfterFunc(pollInterval, func() { b.SetAway(false) })
		}},
		{"voters", "has no voters", func(b *broken) { b.each(func(m *cluster.Member) { m.Voter = false }) }},
		{"voters", "takes the vote of the silent", func(b *broken) { b.each(func(m *cluster.Member) { m.Voter = m.Healthy }) }},
		{"heartbeats", "sends them for a second", func(b *broken) {
			b.join = func(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership {
				ctx, cancel := context.WithCancel(ctx)
				time.AfterFunc(time.Second, cancel)
				return b.Handle.Join(ctx, id, keys)
			}
		}},
		{"silent", "calls every member healthy", func(b *broken) { b.each(func(m *cluster.Member) { m.Healthy = true }) }},
		{"silent", "evicts at once", func(b *broken) { b.m.config.Evict = b.m.config.Silence + 2*pollInterval }},
		{"restart", "joins as a new member", func(b *broken) {
			b.join = func(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership {
				_ = b.Handle.Leave(ctx, id)
				return b.Handle.Join(ctx, id, keys)
			}
		}},
		{"evicted", "never evicts", func(b *broken) { b.m.config.Evict = time.Hour }},
		{"evicted", "removes only the first key", func(b *broken) { b.joinsWith(func(keys []string) []string { return keys[:1] }) }},
		{"evicted", "removes all that the member wrote", func(b *broken) {
			b.joinsWith(func(keys []string) []string { return append(keys, "run") })
		}},
		{"leave", "takes keys for prefixes", func(b *broken) {
			b.joinsWith(func(keys []string) []string { return append(keys, keys[0]+"2") })
		}},
		{"leave", "waits for the eviction", func(b *broken) { b.leave = func(context.Context, cluster.MemberID) error { return nil } }},
		{"leave of nobody", "misses the member", func(b *broken) {
			b.leave = func(ctx context.Context, id cluster.MemberID) error {
				if _, err := (membership{b.Handle}).Members(ctx); err != nil {
					return err
				}
				return b.Handle.Leave(ctx, id)
			}
		}},
		{"leave is lasting", "has a late heartbeat", func(b *broken) {
			b.join = func(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership {
				context.AfterFunc(ctx, func() {
					time.Sleep(5 * pollInterval)
					b.m.change(func() { b.m.beat(b.Handle) })
				})
				return b.Handle.Join(ctx, id, keys)
			}
		}},
		{"silent leader", "waits for the eviction", func(b *broken) { b.firstLeader(func(listed bool) bool { return listed }) }},
		{"leader leaves", "elects only once", func(b *broken) { b.firstLeader(func(bool) bool { return true }) }},
		{"joins again", "stays out", func(b *broken) {
			b.leave = func(_ context.Context, id cluster.MemberID) error {
				b.m.change(func() {
					b.m.joined = slices.DeleteFunc(b.m.joined, func(h *Handle) bool { return h.id == id })
					b.m.remove(id)
				})
				return nil
			}
		}},
	}
}

func brokenStores() []brokenFleet {
	return []brokenFleet{
		{"joins again", "does not tell its Wait", func(b *broken) {
			b.wait = func(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
				b.m.change(func() { b.rejoins = 0 })
				return b.store.Wait(ctx, since)
			}
		}},
		{"barrier", "moves with the heartbeats", func(b *broken) {
			b.wait = func(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
				keys, now, err := b.store.Wait(ctx, since)
				return keys, now + tracking.Revision(time.Now().Format("@05.0")), err
			}
		}},
		{"barrier", "answers from memory", func(b *broken) {
			var known tracking.Revision
			b.wait = func(ctx context.Context, since tracking.Revision) (keys []string, _ tracking.Revision, err error) {
				if since != "" || known == "" {
					keys, known, err = b.store.Wait(ctx, since)
				}
				return keys, known, err
			}
		}},
		{"shared archives", "has its own", func(b *broken) { b.blobs = &archivetest.Memory{} }},
	}
}

func brokenOutages() []brokenFleet {
	return []brokenFleet{
		{"calls fail", "waits for the backend", func(b *broken) {
			b.wait = func(ctx context.Context, since tracking.Revision) ([]string, tracking.Revision, error) {
				for ; ; time.Sleep(time.Second) {
					if keys, now, err := b.store.Wait(ctx, since); !errors.Is(err, errUnreachable) {
						return keys, now, err
					}
				}
			}
		}},
		{"calls fail", "says that it has no archives", func(b *broken) { b.blobs = &b.m.archives }},
		{"calls fail", "keeps its last view", func(b *broken) {
			b.view = func(all []cluster.Member, _ error) ([]cluster.Member, error) { return all, nil }
		}},
		{"calls work again", "never connects again", func(b *broken) {
			var lost atomic.Bool
			b.view = func(all []cluster.Member, err error) ([]cluster.Member, error) {
				lost.CompareAndSwap(false, err != nil)
				return all, err
			}
			b.store = trackingtest.Faulty(b.store, func(string, string) (bool, error) { return !lost.Load(), nil })
		}},
		{"join while away", "waits for the backend", func(b *broken) {
			b.join = func(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership {
				for errors.Is(b.reach(ctx, "join"), errUnreachable) {
					time.Sleep(time.Second)
				}
				return b.Handle.Join(ctx, id, keys)
			}
		}},
		{"join while away", "tries only once", func(b *broken) {
			b.join = func(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership {
				b.SetAway(b.reach(ctx, "join") != nil)
				return b.Handle.Join(ctx, id, keys)
			}
		}},
		{"no silence", "goes by the clock", func(b *broken) {
			b.join = func(ctx context.Context, id cluster.MemberID, keys []string) cluster.Membership {
				context.AfterFunc(ctx, func() {
					time.Sleep(b.m.config.Evict)
					b.m.change(func() { b.m.remove(id) })
				})
				return b.Handle.Join(ctx, id, keys)
			}
		}},
	}
}

// tryInBubble tries c on a Memory whose handles ruin has changed.
func tryInBubble(t *testing.T, c clause, ruin func(*broken)) (err error) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMemory(MemoryConfig{Silence: 900 * time.Millisecond, Evict: 2 * time.Second})
		err = c.try(t.Context(), backend{setAway: m.SetAway, handle: func() upgrade.Fleet {
			h := m.Handle()
			b := &broken{Handle: h, store: h.Record(), blobs: h.Archives(), join: h.Join, leave: h.Leave}
			ruin(b)
			return b
		}})
		time.Sleep(time.Hour) // let abandoned calls return
	})
	return err
}

func TestBrokenFleets(t *testing.T) {
	fleets := slices.Concat(brokenMembers(), brokenStores(), brokenOutages())
	for _, c := range append(fleetClauses(), outageClauses()...) {
		t.Run(c.name, func(t *testing.T) {
			if err := tryInBubble(t, c, func(*broken) {}); err != nil {
				t.Errorf("a fleet that is not broken: %v", err)
			}
			tried := 0
			for _, f := range fleets {
				if f.clause != c.name {
					continue
				}
				tried++
				if err := tryInBubble(t, c, f.ruin); err == nil {
					t.Errorf("a fleet that %s passes", f.does)
				} else {
					t.Logf("a fleet that %s: %v", f.does, err)
				}
			}
			if tried == 0 {
				t.Error("no broken fleet for this clause")
			}
		})
	}
}
