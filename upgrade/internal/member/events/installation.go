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
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const (
	installationKey = "installation" // key in the record
	lookupTimeout   = 2 * time.Second
)

// An Installation adds the name of its server, cluster or fleet to notifications. It is safe for concurrent use.
type Installation struct {
	Name       string // set by the operator; derived if ""
	Fleet      string // "" outside a fleet
	BinaryPath string // path of the binary
	Cluster    cluster.Membership
	Store      tracking.Store

	mu     sync.Mutex
	shared string // the name in the record, once it is known
	last   string // the last name that the other members would use too
}

// Notify wraps hook to add the installation's name to each notice. If a notice belongs to no run, the name is also
// hashed into its ID, to make that unique. Notify returns nil if hook is nil.
func (i *Installation) Notify(hook func(context.Context, api.Notice) error) func(context.Context, api.Notice) error {
	if hook == nil {
		return nil
	}
	var first sync.Map // the name at the first attempt, by ID: a retry must not change the ID
	return func(ctx context.Context, n api.Notice) error {
		id := n.ID
		name, _ := first.LoadOrStore(id, i.name(ctx))
		n.Installation = name.(string)
		if n.Run == "" {
			n.ID = NoticeID(n.Installation, id)
		}
		err := hook(ctx, n)
		if err == nil || errors.Is(err, ErrGivenUp) {
			first.Delete(id)
		}
		return err
	}
}

// Ended wraps hook, which receives the result of each run, to add the name of this server, cluster or fleet as the
// sender. It returns nil if hook is nil.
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

// name returns the sender's name for notifications: the configured one, or otherwise that of the cluster or fleet. It
// falls back to a name for this machine, so that notifications also work while the record is unreachable.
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
	return cmp.Or(i.Name, i.shared, i.last, deriveName(host, string(machine), i.BinaryPath))
}

// loadSharedName reads the name of the cluster or fleet from the record into i.shared. If the record has none, it
// stores a new one where that is safe. It does nothing for a standalone server.
func (i *Installation) loadSharedName(ctx context.Context) {
	if i.Fleet != "" { // a fleet is named after itself, with a random suffix
		i.loadOrStoreName(ctx, deriveName(i.Fleet, rand.Text()))
		return
	}

	members, err := i.Cluster.Members(ctx)
	if err != nil || len(members) < 2 { // a single member has nobody to share a name with
		return
	}
	i.last = clusterName(members) // the fallback until a name is stored

	// A write is safe only if all members have this library. That is known once the cluster has had a run.
	if run, _, _ := i.Store.Load(ctx, runstate.KeyRun); len(run) > 0 {
		i.loadOrStoreName(ctx, i.last)
		return
	}

	// Before the first run, some member might be unable to read a write. So the name is only read.
	stored, _, _ := i.Store.Load(ctx, installationKey)
	_ = json.Unmarshal(stored, &i.shared)
}

// loadOrStoreName reads the name in the record into i.shared. If the record has none, it first stores name.
func (i *Installation) loadOrStoreName(ctx context.Context, name string) {
	stored, rev, err := i.Store.Load(ctx, installationKey)
	if err == nil && len(stored) == 0 {
		// Read the name back, because another member may have been faster.
		proposed, _ := json.Marshal(name)
		_, _ = i.Store.Swap(ctx, installationKey, rev, proposed)
		stored, _, _ = i.Store.Load(ctx, installationKey)
	}
	_ = json.Unmarshal(stored, &i.shared)
}

// clusterName derives a name from the IDs and addresses of members, whatever their order.
func clusterName(members []cluster.Member) string {
	var parts []string
	for _, m := range members {
		parts = append(parts, string(m.ID)+" "+m.Addr)
	}
	slices.Sort(parts)

	firstID, _, _ := strings.Cut(parts[0], " ")
	return deriveName(firstID, parts...)
}

// deriveName returns label with a short hash of parts, which distinguishes installations that have the same label.
func deriveName(label string, parts ...string) string {
	return label + "-" + NoticeID(append(parts, label)...)[:8]
}
