package upgradecmd

import (
	"context"
	"errors"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A lossyHistory is a history of a fleet whose database loses commits, and whose operator follows any advice. It holds
// that no machine installs a release that was rolled back, unless the operator has named that release since. One
// member always outlives a loss, so the rollback is remembered.
type lossyHistory struct {
	*operator
	rng    *rand.Rand
	ids    []string
	latest int // release

	mu       sync.Mutex
	restores []func() // to the record after each write, the oldest first
	rejected map[string]bool
	failing  map[string]bool
	runs     map[string]string // the version that each machine has started last
}

func TestFleetHistoriesWithLosses(t *testing.T) { histories(t, drawLossyHistory) }

func drawLossyHistory(t *testing.T, seed uint64) {
	time.Sleep(time.Until(begun))
	h := &lossyHistory{rng: rand.New(rand.NewPCG(seed, 59)), ids: []string{"m1", "m2", "m3"},
		rejected: map[string]bool{}, failing: map[string]bool{}, runs: map[string]string{}}
	h.operator = &operator{Cluster: &enginetest.Cluster{T: t}, site: enginetest.NewSite(t)}
	h.fleet = enginetest.NewServers(t, h.configure, h.ids...)
	h.locked(func() { h.restores = []func(){h.fleet.Backend.Backup()} })
	events := []func(){
		h.upgrade, h.failedRelease, h.reinstall, h.newerImage, h.replace, h.restart, func() { h.command("commit") },
	}
	rollbacks := []func(){h.automatic, h.rolledBack, h.rolledBack, h.stoppedHalfWay, h.failedBake}
	for range 3 {
		round := []func(){rollbacks[h.rng.IntN(len(rollbacks))]}
		for range h.rng.IntN(3) {
			round = slices.Insert(round, h.rng.IntN(len(round)+1), events[h.rng.IntN(len(events))])
		}
		for _, event := range round {
			event()
			h.rest()
		}
		if h.rng.IntN(3) == 0 {
			h.restart()
		}
		h.lose()
		for range h.rng.IntN(4) {
			h.followAdvice()
		}
		h.command("resume")
		h.replaceBy(h.ids[h.rng.IntN(len(h.ids))], 0)
		h.followAdvice()
	}
	h.command("auto off")
	h.command("cancel")
	h.rest()
	h.upgrade()
	h.rest()
	h.fleet.Have(strings.ReplaceAll("m1 @, m2 @, m3 @", "@", nth(h.latest)))
}

func (h *lossyHistory) locked(do func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	do()
}

func (h *lossyHistory) configure(id string, c *upgrade.Config) {
	c.Cluster = cluster.Single(cluster.MemberID(id), "")
	h.site.Follow(c)
	c.Cluster, c.MinHealthy, c.ConfirmTimeout = nil, time.Second, 20*time.Second
	c.Fleet = backedUp{c.Fleet, c.Fleet.Record(), h}
	version := c.Started.Identity.Version
	h.locked(func() {
		was := h.runs[id]
		h.runs[id] = version
		if h.rejected[version] && was != "" && was != version && c.Started.PutBackFrom == "" {
			h.T.Errorf("%s has installed %s, which was rolled back", id, version)
		}
	})
	c.Ready = func(context.Context) (err error) {
		h.locked(func() {
			if h.failing[version] {
				err = errors.New("answers 500")
			}
		})
		return err
	}
}

// backedUp is a fleet whose record is saved after each write.
type backedUp struct {
	upgrade.Fleet
	tracking.Store
	h *lossyHistory
}

func (b backedUp) Record() tracking.Store { return b }

func (b backedUp) Swap(ctx context.Context, key string, old tracking.Revision,
	value []byte) (tracking.Revision, error) {
	rev, err := b.Store.Swap(ctx, key, old, value)
	if h := b.h; err == nil {
		h.locked(func() {
			if h.restores != nil {
				h.restores = append(h.restores, h.fleet.Backend.Backup())
			}
			if r, _ := runstate.DecodeRun(value); key == runstate.KeyRun && r.Kind == tracking.KindRollback &&
				r.Status == tracking.Working && len(r.Turns) > 0 && r.Fleet.Halted == "" && r.From != r.Archive.Version {
				h.rejected[r.From] = true
			}
		})
	}
	return rev, err
}

// command runs a command, and ignores a refusal.
func (h *lossyHistory) command(line string) {
	r := start(h.T, setup{args: strings.Fields("upgrade " + line + " --yes"), single: true, config: h.connect})
	r.wait(h.T)
	lines := strings.Split(strings.TrimSpace(r.text()), "\n")
	h.T.Logf("%s: exit %d\n%s", line, r.code, strings.Join(lines[max(0, len(lines)-3):], "\n"))
}

// rest waits until a run and the catching up after it may have ended.
func (h *lossyHistory) rest() {
	h.fleet.Rest(10 * time.Second)
	for range 10 {
		if r := h.fleet.Run(); r.Fleet.Halted == "" &&
			(r.Status == tracking.Working && r.Wish != tracking.Pause || r.Restart.InProgress()) {
			h.fleet.Rest(10 * time.Second)
		}
	}
}

// publish adds a release to the feed, and returns the path of its archive.
func (h *lossyHistory) publish() string {
	h.latest++
	h.site.Publish(nth(h.latest))
	return h.archive(h.latest)
}

func (h *lossyHistory) archive(release int) string {
	found, _ := filepath.Glob(filepath.Join(h.site.Dir, nth(release), "*.zip"))
	return strings.Join(found, " ")
}

func (h *lossyHistory) begin(flags string) {
	h.command("stage " + h.publish())
	h.command("start " + flags)
	h.rest()
}

func (h *lossyHistory) upgrade() { h.begin("") }

// restart begins a rolling restart, and returns at a random moment of it.
func (h *lossyHistory) restart() {
	h.command("restart")
	h.fleet.Rest(time.Duration(h.rng.IntN(6000)) * time.Millisecond)
}

func (h *lossyHistory) automatic() {
	h.command("auto install --min-age 0 --bake-time 0")
	h.publish()
	h.command("available")
	h.rest()
	h.command("rollback")
}

func (h *lossyHistory) rolledBack() {
	h.upgrade()
	h.command("rollback")
}

func (h *lossyHistory) stoppedHalfWay() {
	h.begin("--pause-after 1")
	h.command("rollback --now")
}

func (h *lossyHistory) failedRelease() {
	h.locked(func() { h.failing[nth(h.latest+1)] = true })
	h.upgrade()
	h.locked(func() { clear(h.failing) })
}

func (h *lossyHistory) failedBake() {
	h.begin("--bake-time 30s")
	h.locked(func() { h.failing[nth(h.latest)] = true })
	h.fleet.Rest(time.Minute)
	h.locked(func() { clear(h.failing) })
}

// reinstall names the latest release, which may have been rolled back.
func (h *lossyHistory) reinstall() {
	if file := h.archive(h.latest); file != "" {
		h.locked(func() { delete(h.rejected, nth(h.latest)) })
		h.command("stage " + file)
		h.command("start --skip-check failed-before")
	}
}

func (h *lossyHistory) newerImage() {
	h.latest++
	for _, id := range h.ids[h.rng.IntN(2):] {
		h.replaceBy(id, h.latest)
	}
}

func (h *lossyHistory) replace() { h.replaceBy(h.ids[h.rng.IntN(len(h.ids))], h.rng.IntN(h.latest+1)) }

func (h *lossyHistory) replaceBy(id string, image int) {
	h.T.Logf("%s is replaced from the image %d", id, image)
	h.fleet.Terminate(id)
	h.locked(func() { delete(h.runs, id) })
	h.fleet.Add(id, nth(image))
	h.fleet.Rest(10 * time.Second)
}

// lose is a failover that loses some of the last writes, or a restore of any earlier state with the members stopped.
func (h *lossyHistory) lose() {
	var all []func()
	h.locked(func() { all = slices.Clone(h.restores) })
	at, stopped := h.rng.IntN(len(all)), h.rng.IntN(2) == 0
	if !stopped || h.rng.IntN(2) == 0 {
		at = len(all) - 1 - h.rng.IntN(min(len(all), 150))
	}
	h.T.Logf("the record returns to write %d of %d; members stopped: %v", at, len(all), stopped)
	for _, id := range h.ids {
		if stopped {
			h.fleet.Terminate(id)
		}
	}
	all[at]()
	for _, id := range h.ids {
		if stopped {
			h.fleet.Start(id)
		}
	}
	h.fleet.Rest(10 * time.Second)
}

// followAdvice takes one of the steps that the status advises, or that the runbook or habit suggests.
func (h *lossyHistory) followAdvice() {
	s, err := h.fleet.At("m1").Status(h.fleet.Ctx)
	if err != nil {
		h.T.Fatal(err)
	}
	h.locked(func() {
		for _, m := range s.Members {
			if h.rejected[m.Expected] {
				h.T.Errorf("the status wants %s on %s, which was rolled back", m.ID, m.Expected)
			}
		}
	})
	lines := []string{"rollback", "resume", "retry", "start", "latest"}
	if h.rng.IntN(3) > 0 {
		lines = lines[:1]
	}
	for _, step := range situation.Of(&s, s.ObservedAt).Next {
		if len(step.Command) > 0 && step.Member == "" && !slices.Contains(step.Command, "--watch") {
			lines = append(lines, strings.Join(step.Command, " "))
		}
	}
	line := lines[h.rng.IntN(len(lines))]
	switch verb, flags, _ := strings.Cut(line, " "); {
	case verb == situation.File:
		h.begin(flags)
	case verb == "latest" && (situation.Halted(&s) || situation.Working(&s)): // it would watch for ever
	default:
		h.command(line)
		h.rest()
	}
}
