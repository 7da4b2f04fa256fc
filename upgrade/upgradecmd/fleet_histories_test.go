package upgradecmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A fleetHistory gives commands to a fleet, and predicts their results with its own model. Release N is 1.N.0.
type fleetHistory struct {
	*operator
	rng *rand.Rand
	ids []string

	latest         int // release
	target, before int // before is 0 if there is none
	limit          int // of the shared data
	rejected       []int
	rolledBack     bool // the last run was a rollback

	mu               sync.Mutex
	failing, migrate map[int]bool
	oldest           map[string]int // release that has run on each machine
	restarting       string         // the member that a rolling restart has stopped
}

// unreleased is the image of a release that the fleet never installs.
const unreleased = 99

func nth(release int) string { return fmt.Sprintf("1.%d.0", release) }

func TestFleetHistories(t *testing.T) { histories(t, drawHistory) }

// histories plays a few fixed scripts, and many new ones in the proof tier. A seed fixes only the script, so its
// assertions must hold under every interleaving.
func histories(t *testing.T, draw func(t *testing.T, seed uint64)) {
	tiertest.Need(t, tiertest.CI)
	first, seeds := tiertest.Seed(t), uint64(3)
	if tiertest.Runs(t, tiertest.Proof) {
		seeds = 150
	}
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { draw(t, seed) })
		})
	}
}

func drawHistory(t *testing.T, seed uint64) {
	time.Sleep(time.Until(begun))
	h := &fleetHistory{rng: rand.New(rand.NewPCG(seed, 42)), ids: []string{"m1", "m2", "m3"},
		failing: map[int]bool{}, migrate: map[int]bool{}, oldest: map[string]int{}}
	h.operator = &operator{Cluster: &enginetest.Cluster{T: t}, fleet: enginetest.NewSignedServers(t, h.configure, h.ids...)}
	events := []func(){
		h.upgrade, h.upgrade, h.failedRelease, h.stoppedHalfWay, h.failedBake, h.rollback, h.rollback, h.rollback,
		h.commit, h.migration, h.failedMigration,
	}
	h.upgrade()
	for range 8 {
		if h.rng.IntN(3) > 0 {
			h.replace()
			h.judge()
		}
		events[h.rng.IntN(len(events))]()
		h.judge()
		if h.rng.IntN(3) == 0 {
			h.restart()
			h.judge()
		}
	}
}

func (h *fleetHistory) locked(do func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	do()
}

func (h *fleetHistory) configure(id string, c *upgrade.Config) {
	release, migrates := enginetest.Minor(c.Started.Identity.Version), false
	h.locked(func() { h.oldest[id], migrates = min(h.oldest[id], release), h.migrate[release] })
	c.ConfirmTimeout = 20 * time.Second
	if migrates {
		_ = c.Started.NoWayBack(context.Background()) // it fails once the schema is declared unchanged
	}
	h.watchRestarts(id, c)
	c.Ready = func(context.Context) (err error) {
		h.locked(func() {
			if h.failing[release] {
				err = errors.New("answers 500")
			}
		})
		return err
	}
}

// watchRestarts fails the test if a rolling restart stops a member before the last one has started again.
func (h *fleetHistory) watchRestarts(id string, c *upgrade.Config) {
	h.locked(func() {
		if h.restarting == id {
			h.restarting = ""
		}
	})
	restart := c.Restart.Restart
	c.Restart.Restart = func(ctx context.Context, path string) error {
		if cutoff.RestartID(ctx) != "" {
			h.locked(func() {
				if h.restarting != "" {
					h.T.Errorf("%s restarts while %s is down", id, h.restarting)
				}
				h.restarting = id
			})
		}
		return restart(ctx, path)
	}
}

func (h *fleetHistory) command(line string) int {
	r := start(h.T, setup{args: strings.Fields("upgrade " + line + " --yes"), single: true, config: h.connect})
	r.wait(h.T)
	lines := strings.Split(r.text(), "\n")
	h.T.Logf("%s\n%s", line, strings.Join(lines[max(0, len(lines)-6):], "\n"))
	return r.code
}

func (h *fleetHistory) expect(line string, codes ...int) {
	h.T.Helper()
	if code := h.command(line); !slices.Contains(codes, code) {
		h.T.Fatalf("exit code %d, want %v", code, codes)
	}
}

func (h *fleetHistory) stage(failing, migrates bool) {
	// A version that runs on all members becomes the rollback target, which this model does not follow.
	if !slices.ContainsFunc(h.ids, func(id string) bool { return h.runs(id) != unreleased }) {
		h.replaceBy("m2", h.target)
	}
	h.latest, h.rolledBack = h.latest+1, false
	h.T.Logf("release %d: failing %v, migrates %v", h.latest, failing, migrates)
	h.locked(func() { h.failing[h.latest], h.migrate[h.latest] = failing, migrates })
	h.fleet.Stage("m1", nth(h.latest))
}

// startRun starts the staged release. That downgrades a member with the unreleased image, and must then be confirmed.
func (h *fleetHistory) startRun(flags string, code int) {
	h.T.Helper()
	if slices.ContainsFunc(h.ids, func(id string) bool { return h.runs(id) == unreleased }) {
		h.expect("start "+flags, CodeRefused)
		flags += " --skip-check archive-older"
	}
	h.expect("start "+flags, code)
}

func (h *fleetHistory) install(migrates bool, flags string) {
	h.stage(false, migrates)
	h.startRun("--watch "+flags, CodeOK)
	h.before, h.target = h.target, h.latest
}

func (h *fleetHistory) upgrade() { h.install(false, "") }

func (h *fleetHistory) migration() {
	h.install(true, "")
	h.limit = h.target
}

func (h *fleetHistory) failedRelease() {
	h.stage(true, false)
	h.startRun("--watch", CodeFailed)
}

func (h *fleetHistory) failedMigration() {
	h.replaceWhere(func(id string) bool { return h.runs(id) == unreleased }) // or a newer member would serve
	h.stage(true, true)
	h.startRun("", CodeOK)
	h.fleet.Rest(10 * time.Second)
	h.expect("cancel --schema-unchanged "+nth(h.latest), CodeOK)
	h.rejected = append(h.rejected, h.latest)
	h.fleet.Rest(20 * time.Second)
}

func (h *fleetHistory) stoppedHalfWay() {
	h.stage(false, false)
	h.startRun("--pause-after 1", CodeOK)
	h.fleet.Rest(10 * time.Second)
	h.expect("restart", CodeRefused)
	h.rejected, h.rolledBack = append(h.rejected, h.latest), true
	h.expect("rollback --now --watch", h.rollbackCode(h.target))
}

func (h *fleetHistory) failedBake() {
	// One must be able to roll back.
	h.replaceWhere(func(id string) bool { return id == "m2" && h.runs(id) == unreleased })
	h.install(false, "--bake-time 20s")
	h.expect("restart", CodeRefused)
	h.locked(func() { h.failing[h.latest] = true })
	h.fleet.Rest(time.Minute)
	h.undo()
}

func (h *fleetHistory) undo() {
	h.rejected, h.target, h.before, h.rolledBack = append(h.rejected, h.target), h.before, 0, true
}

func (h *fleetHistory) rollback() {
	if !slices.ContainsFunc(h.ids, func(id string) bool { return h.runs(id) != unreleased }) {
		h.replaceBy("m1", h.target) // or the rollback would undo the image, as in TestFleetHistoriesWithLosses
	}
	switch {
	case h.rolledBack: // a repetition goes no further
		h.expect("rollback --watch", h.rollbackCode(h.target))
	case h.before == 0: // the kept binaries decide, and judge sees that they choose no rejected release
	case h.before < h.limit, !slices.ContainsFunc(h.ids, func(id string) bool { return h.can(id, h.before) }):
		h.expect("rollback --watch", CodeRefused)
	default:
		if h.rng.IntN(2) == 0 {
			h.beginRestart() // the rollback cancels it
		}
		h.expect("rollback --watch", h.rollbackCode(h.before))
		h.undo()
	}
}

func (h *fleetHistory) rollbackCode(to int) int {
	if slices.ContainsFunc(h.ids, func(id string) bool { return !h.can(id, to) }) {
		return CodeFailed
	}
	return CodeOK
}

func (h *fleetHistory) commit() {
	h.replaceWhere(func(id string) bool { return h.runs(id) == unreleased })
	if h.command("commit") == CodeOK {
		h.limit, h.before, h.rolledBack = h.target, 0, false
	}
}

// beginRestart returns after a random number of the restart's steps.
func (h *fleetHistory) beginRestart() {
	h.expect("restart", CodeOK)
	rev := h.fleet.Run().Rev + h.rng.Uint64N(16)
	h.fleet.Until(func(r runstate.Run) bool { return r.Rev >= rev || !r.Restart.InProgress() })
}

// restart restarts the fleet, perhaps with a crash or a cancellation. Nothing else may change.
func (h *fleetHistory) restart() {
	before := h.lastingState()
	h.fleet.Restarts()
	h.beginRestart()
	fault := h.rng.IntN(4)
	switch id := h.ids[h.rng.IntN(len(h.ids))]; fault {
	case 1:
		// The member may be down.
		_ = h.fleet.At(id).Unstage(h.fleet.Ctx, api.UnstageOptions{Restart: h.fleet.Run().Restart.ID})
	case 2, 3:
		if h.fleet.At(id).Journal().Bake.Crashes > 0 { // a second crash would raise the alarm
			break
		}
		h.T.Logf("%s crashes in %+v", id, h.fleet.Run().Restart.Turn)
		h.fleet.Kill(id)
		h.fleet.Rest(time.Duration(h.rng.IntN(20)) * time.Second)
		h.fleet.Start(id)
	}
	end := h.fleet.Until(func(r runstate.Run) bool { return !r.Restart.InProgress() }).Restart
	restarted := slices.Sorted(strings.FieldsSeq(h.fleet.Restarts()))
	if fault == 0 && (end.Status != tracking.Finished || !slices.Equal(restarted, h.ids)) ||
		len(slices.Compact(slices.Clone(restarted))) != len(restarted) {
		h.T.Fatalf("%v have restarted: %+v", restarted, end)
	}
	h.T.Log(end.Result)
	h.fleet.Rest(10 * time.Second)
	if after := h.lastingState(); after != before {
		h.T.Fatalf("the restart has changed\n%s\nto\n%s", before, after)
	}
}

// lastingState returns the run, the history and the journals, without what every write or election changes.
func (h *fleetHistory) lastingState() string {
	r := h.fleet.Run()
	r.Restart, r.Rev, r.Takeover, r.Leader, r.Boot, r.Fleet.Trail = nil, 0, 0, "", "", nil
	history, err := h.fleet.At("m1").History(h.fleet.Ctx)
	state := []any{r, history}
	for _, id := range h.ids {
		j := h.fleet.At(id).Journal()
		j.Setback.Symptom, j.Bake = "", journal.Bake{Failed: j.Bake.Failed} // these change, also without a restart
		state = append(state, j)
	}
	text, encoding := json.Marshal(state)
	if err := errors.Join(err, encoding); err != nil {
		h.T.Fatal(err)
	}
	return string(text)
}

// replace replaces some machines from an older image, a rejected one or a newer one.
func (h *fleetHistory) replace() {
	images := append([]int{0, 0, h.rng.IntN(h.target + 1), h.target, unreleased}, h.rejected...)
	image, chosen := images[h.rng.IntN(len(images))], 1+h.rng.IntN(7)
	h.locked(func() { h.failing[image] = false }) // an old image that is not ready gets no new binary
	for i, id := range h.ids {
		if chosen>>i&1 == 1 {
			h.replaceBy(id, image)
		}
	}
}

func (h *fleetHistory) replaceWhere(is func(id string) bool) {
	for _, id := range h.ids {
		if is(id) {
			h.replaceBy(id, h.target)
		}
	}
}

func (h *fleetHistory) replaceBy(id string, image int) {
	h.T.Logf("%s is replaced from the image %d", id, image)
	h.locked(func() { h.oldest[id] = image })
	h.fleet.Replace(nth(image), id)
}

func (h *fleetHistory) runs(id string) int { return enginetest.Minor(h.fleet.Machine(id).Installed()) }

// can reports whether a member can install a release: its floor allows that, or it has run one that is no newer.
func (h *fleetHistory) can(id string, release int) (can bool) {
	h.locked(func() { can = h.oldest[id] <= release })
	return can || h.fleet.At(id).Journal().Floor <= uint64(release+1)
}

// judge checks the fleet at rest, and replaces the machines that are left behind.
func (h *fleetHistory) judge() {
	h.fleet.Rest(5 * time.Second)
	s, err := h.fleet.At("m1").Status(h.fleet.Ctx)
	if err != nil || s.Fleet.Target != nth(h.target) || slices.Contains(h.rejected, enginetest.Minor(s.Rollback.To)) {
		h.T.Fatalf("%v: want the target %d and none of %v: %+v, rollback %+v\n%v",
			err, h.target, h.rejected, s.Fleet, s.Rollback, s.Transcript.Lines)
	}
	h.replaceWhere(func(id string) bool {
		behind := h.runs(id) != h.target && h.runs(id) != unreleased
		if err := h.fleet.At(id).Healthy(h.fleet.Ctx); h.can(id, h.target) && (behind || err != nil) {
			h.T.Fatalf("%s runs %d, the target is %d: %v; %s\n%v",
				id, h.runs(id), h.target, err, h.fleet.Status("m1", id).Behind, s.Transcript.Lines)
		}
		return behind
	})
}
