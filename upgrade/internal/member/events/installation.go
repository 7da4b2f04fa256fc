package events

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const (
	installationKey = "installation" // in the record; earlier versions leave it alone
	lookupTimeout   = 2 * time.Second
)

// An Installation adds the name of its server, cluster or fleet to notifications. It is safe for concurrent use.
type Installation struct {
	Name    string // as the operator has set it; derived if ""
	Fleet   string // "" outside a fleet
	Program string // path of the binary
	Cluster cluster.Membership
	Store   tracking.Store

	mu     sync.Mutex
	shared string // the name in the record, once it is known
	last   string // the last name that the other members would use too
}

// Notify returns hook with the name in each notice, and in the ID of those that have no run to make it unique.
func (i *Installation) Notify(hook func(context.Context, api.Notice) error) func(context.Context, api.Notice) error {
	if hook == nil {
		return nil
	}
	var first sync.Map // the name at the first attempt, by ID: a retry must not change the ID
	return func(ctx context.Context, n api.Notice) error {
		id := n.ID
		name, _ := first.LoadOrStore(id, i.name(ctx))
		if n.Installation = name.(string); n.Run == "" {
			n.ID = NoticeID(n.Installation, id)
		}
		err := hook(ctx, n)
		if err == nil || errors.Is(err, ErrGivenUp) {
			first.Delete(id)
		}
		return err
	}
}

// Ended returns hook with the name in each result.
func (i *Installation) Ended(hook endedHook) endedHook {
	if hook == nil {
		return nil
	}
	return func(ctx context.Context, e tracking.Ending) error {
		e.Installation = i.name(ctx)
		return hook(ctx, e)
	}
}

type endedHook = func(context.Context, tracking.Ending) error

// name falls back on that of this machine, because an outage of the record is also worth a notification.
func (i *Installation) name(ctx context.Context) string {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.Name == "" && i.shared == "" {
		ctx, cancel := wait.Within(ctx, lookupTimeout)
		defer cancel()
		i.loadSharedName(ctx)
	}
	host, _ := os.Hostname()
	machine, _ := os.ReadFile("/etc/machine-id")
	return cmp.Or(i.Name, i.shared, i.last, deriveName(host, string(machine), i.Program))
}

// loadSharedName finds the name of a cluster or fleet. A cluster stores it only once it has had a run: until then, it may have
// members without this library, which could not read the write.
func (i *Installation) loadSharedName(ctx context.Context) {
	name, mayWrite := deriveName(i.Fleet, rand.Text()), i.Fleet != ""
	if i.Fleet == "" {
		members, err := i.Cluster.Members(ctx)
		if err != nil || len(members) < 2 {
			return
		}
		var parts []string
		for _, m := range members {
			parts = append(parts, string(m.ID)+" "+m.Addr)
		}
		slices.Sort(parts)
		first, _, _ := strings.Cut(parts[0], " ")
		name = deriveName(first, parts...)
		run, _, _ := i.Store.Load(ctx, tracking.KeyRun)
		i.last, mayWrite = name, len(run) > 0
	}
	data, rev, err := i.Store.Load(ctx, installationKey)
	if err == nil && len(data) == 0 && mayWrite {
		data, _ = json.Marshal(name)
		_, _ = i.Store.Swap(ctx, installationKey, rev, data) // another member may have been faster
		data, _, _ = i.Store.Load(ctx, installationKey)
	}
	_ = json.Unmarshal(data, &i.shared)
}

// deriveName returns label, for people, with a digest that tells installations with the same label apart.
func deriveName(label string, parts ...string) string {
	return label + "-" + NoticeID(append(parts, label)...)[:8]
}
