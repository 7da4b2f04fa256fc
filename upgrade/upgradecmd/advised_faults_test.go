package upgradecmd

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A fault makes a part of a server fail. An empty member or version matches all. A fault with a version is a
// property of that release, so no manual step removes it.
type fault struct {
	kind            faultKind
	member, version string
}

type faultKind string

const (
	staysDown    faultKind = "does not start"
	failsReady   faultKind = "no licence"
	failsDrain   faultKind = "uploads are in progress"
	failsRestart faultKind = "the supervisor refuses"
	failsCheck   faultKind = "the supervisor is missing"
	failsRead    faultKind = "the data has a newer format"
	failsPrepare faultKind = "cannot write the binary"
	failsSync    faultKind = "cannot apply the log"
	fullRecord   faultKind = "the disk of the record is full"
	hangsEngine  faultKind = "the archive store hangs"
	migrates     faultKind = "calls NoWayBack"
)

func (d *drill) inject(kind faultKind, member, version string) {
	d.locked(func() { d.faults = append(d.faults, fault{kind, member, version}) })
}

// clearFaults ends all faults, as if they had been transient.
func (d *drill) clearFaults() { d.locked(func() { d.faults = nil }) }

func (d *drill) faultOf(kind faultKind, member, version string) (err error) {
	d.locked(func() {
		for _, f := range d.faults {
			if f.kind == kind && cmp.Or(f.member, member) == member && cmp.Or(f.version, version) == version {
				err = errors.New(string(kind))
			}
		}
	})
	return err
}

// onFix adds to what the manual step does.
func (d *drill) onFix(fix func()) { d.fixes = append(d.fixes, fix) }

// fix does the manual step.
func (d *drill) fix() {
	d.locked(func() { d.faults = slices.DeleteFunc(d.faults, func(f fault) bool { return f.version == "" }) })
	for _, fix := range d.fixes {
		fix()
	}
	d.fixes = nil
	d.sleep(3 * time.Second)
}

// kill takes a member down until the manual step.
func (d *drill) kill(id string) {
	if d.fleet != nil {
		d.fleet.Kill(id)
		d.onFix(func() { d.fleet.Start(id) })
		return
	}
	d.inject(staysDown, id, "")
	d.process(id).Dies()
	d.sleep(0)
}

// restart crashes a member, and waits for its next process.
func (d *drill) restart(id string) {
	d.process(id).Dies()
	d.sleep(2 * time.Second)
}

// crash crashes a member that many times, each after it has been healthy.
func (d *drill) crash(id string, times int) {
	for range times {
		d.sleep(10 * time.Second)
		d.restart(id)
	}
	d.sleep(10 * time.Second)
}

// editRun changes the run in the record of a cluster.
func (d *drill) editRun(edit func(*runstate.Run)) {
	data, revision, err := d.cluster.Record.Load(d.Context(), runstate.KeyRun)
	d.must(err)
	run, err := runstate.DecodeRun(data)
	d.must(err)
	edit(&run)
	run.Rev++
	data, err = run.Encode()
	d.must(err)
	_, err = d.cluster.Record.Swap(d.Context(), runstate.KeyRun, revision, data)
	d.must(err)
}

// wireFaults makes a starting process subject to the faults.
func (d *drill) wireFaults(id string, c *upgrade.Config) {
	version, restart := c.Started.Identity.Version, c.Restart.Restart
	failure := func(kind faultKind) error { return d.faultOf(kind, id, version) }
	block := func(ctx context.Context, kind faultKind) {
		for failure(kind) != nil && wait.For(ctx, time.Second) == nil {
		}
	}
	block(d.Context(), staysDown)
	if failure(migrates) != nil {
		if err := c.Started.NoWayBack(d.Context()); err != nil && d.Context().Err() == nil {
			d.Error(err)
		}
	}
	c.Ready = func(context.Context) error { return failure(failsReady) }
	c.Readable = func(context.Context, string) error { return failure(failsRead) }
	c.Drain = func(context.Context) (func(), error) { return func() {}, failure(failsDrain) }
	c.Restart.Check = func(context.Context, string) error { return failure(failsCheck) }
	c.Restart.Restart = func(ctx context.Context, path string) error {
		if err := failure(failsRestart); err != nil {
			return err
		}
		return restart(ctx, path)
	}
	c.Archives = blockingStore{c.Archives, func() { block(d.Context(), hangsEngine) }}
	if c.Fleet != nil {
		return
	}
	c.Tracking = trackingtest.Faulty(c.Tracking, func(op, _ string) (bool, error) {
		if op == trackingtest.OpSwap && failure(fullRecord) != nil {
			return false, syscall.ENOSPC
		}
		return true, nil
	})
}

// desync waits for the trial of a member of a cluster. The process responds from then on, but is out of sync.
func (d *drill) desync(id string) {
	d.must(d.process("m1").Until(d.Context(), enginetest.InState(id, tracking.Rejoining)))
	d.sleep(time.Second)
	d.cluster.Sim.SetHealthy(cluster.MemberID(id), false)
}

type blockingStore struct {
	archive.Store
	block func()
}

func (s blockingStore) List(ctx context.Context) iter.Seq2[archive.Info, error] {
	s.block()
	return s.Store.List(ctx)
}

type faultyMembership struct {
	cluster.Membership
	failure func() error
}

func (m faultyMembership) Sync(ctx context.Context) error {
	return cmp.Or(m.failure(), m.Membership.Sync(ctx))
}

// withFaultySync enables failsSync.
func withFaultySync(d *drill, id string, c *upgrade.Config) {
	version := c.Started.Identity.Version
	c.Cluster = faultyMembership{c.Cluster, func() error { return d.faultOf(failsSync, id, version) }}
}

type faultyReplacer struct {
	*upgrade.Executable
	failure func() error
	errno   error
}

func (r faultyReplacer) Prepare(ctx context.Context, v archive.Verified) (upgrade.Prepared, error) {
	if r.failure() != nil {
		return upgrade.Prepared{}, r.errno
	}
	return r.Executable.Prepare(ctx, v)
}

// withFaultyPrepare enables failsPrepare, with that error.
func withFaultyPrepare(errno error) func(*drill, string, *upgrade.Config) {
	return func(d *drill, id string, c *upgrade.Config) {
		failure := func() error { return d.faultOf(failsPrepare, id, "") }
		c.Replacer = faultyReplacer{&upgrade.Executable{Program: c.Started.Program}, failure, errno}
	}
}
