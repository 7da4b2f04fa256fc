package enginetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/clustertest"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
)

// A Machine is a simulated server: a directory with a binary, a record and an archive store, which outlive its
// processes.
type Machine struct {
	Disk
	T      *testing.T
	Record *trackingtest.Memory

	ID      string                // member ID
	sim     *clustertest.Sim      // nil: a cluster of one
	peers   http.RoundTripper     // reaches the other members; nil if there are none
	booted  func(*Proc)           // is called before the loop of a new process begins
	Leaving func()                // is called when a process is about to restart
	Seen    func(runstate.Run)    // is called after each write of the run, before Swap returns
	trap    *Trap                 // the trap of its Cluster, if any
	Edit    func(*upgrade.Config) // edits the Config of every process that boots
	Damaged bool                  // the journal is damaged, so Boot tolerates an error
	Boots   int
	Execs   int
	Crash   int  // number of the write to the record that kills the process; 0 for none
	After   bool // that write is applied before the process dies
	Ops     atomic.Int64
	Killed  atomic.Int64
}

// NewMachine returns a standalone machine with version 1.0.0 installed and no process running.
func NewMachine(t *testing.T) *Machine {
	t.Helper()
	disk, err := NewDisk(hosttest.FastDir(t))
	if err != nil {
		t.Fatal(err)
	}
	return &Machine{Disk: disk, T: t, ID: "m1", Record: trackingtest.NewMemory()}
}

const ballastSize = 4 << 20

// Ballast returns a prefix that makes a Script as large as a real binary. It begins with the markers that binaries are
// scanned for.
var Ballast = sync.OnceValue(func() string {
	return "#!/bin/sh\n# LEADERLAST_PROBE json:\"args_sum\n#" + strings.Repeat(" ", ballastSize) + "\n"
})

// Installed returns the version of the binary on disk.
func (m *Machine) Installed() string {
	m.T.Helper()
	b, err := os.ReadFile(m.Path)
	if err != nil {
		m.T.Fatalf("there is no program at the path: %v", err)
	}
	version := versionOf(b)
	if version == "" {
		m.T.Fatalf("the program at the path is none of ours:\n%s", b)
	}
	return version
}

// Leftovers returns the files next to the binary that should not remain after a turn.
func (m *Machine) Leftovers() []string {
	return slices.DeleteFunc(m.ExtraFiles(), func(name string) bool { return strings.HasPrefix(name, ".kvd.kept.") })
}

// ExtraFiles returns the files in the binary's directory, other than the binary, the previous binary and the journal,
// with its spare during an observation. They include additional rollback targets unless all members run one version.
func (m *Machine) ExtraFiles() []string {
	entries, err := os.ReadDir(filepath.Dir(m.Path))
	if err != nil {
		m.T.Fatal(err)
	}
	var left []string
	j, _ := journal.Load(binfile.Program{Path: m.Path})
	for _, e := range entries {
		switch name := e.Name(); {
		case name == "kvd", name == ".kvd.previous", name == ".kvd.upgrade.json":
		case name == ".kvd.upgrade.json.spare" && j.Idle() && j.Bake.Observation().Observed:
		default:
			left = append(left, e.Name())
		}
	}
	return left
}

// Boot starts a simulated process of the installed binary, with a running engine. If that start rolls back, Boot starts
// the restored binary.
func (m *Machine) Boot() *Proc {
	m.T.Helper()
	swap.AwaitForks() // a parallel test's child holds the previous process's lock on the binary until its exec
	m.Boots++
	p := &Proc{Ended: make(chan struct{})}
	p.Ctx, p.Kill = context.WithCancelCause(m.T.Context())
	own := guard.NewStarted(guard.Identity(identity(m.Installed())))
	var replaced atomic.Bool // the process has started another binary in its place
	own.BootID, own.Process.Start = fmt.Sprintf("%s-boot%d", m.ID, m.Boots), func(string) error {
		replaced.Store(true)
		if p.Orchestrator != nil { // its goroutines end with the process
			p.End()
		}
		return ErrKilled
	}
	own.Clock = NewClock()
	own.Parent = os.Getpid // here the parent runs in the same process
	own.Exit = func(int) { p.Kill(ErrKilled) }
	binary, err := upgrade.ProgramAt(m.Path)
	if err == nil {
		err = own.BootAs(Inner(binary))
	}
	if errors.Is(err, ErrKilled) && !m.Damaged { // this start has rolled back
		p.Kill(ErrKilled)
		return m.Boot()
	}
	started, _ := WrapStarted(own, nil)
	if err != nil && !m.Damaged {
		m.T.Fatal(err)
	}
	var dead atomic.Bool
	record := trackingtest.Faulty(m.Record, func(op, key string) (bool, error) {
		if dead.Load() {
			return false, ErrKilled
		}
		if op != trackingtest.OpSwap {
			return true, nil
		}
		if m.Ops.Add(1) != int64(m.Crash) {
			return true, nil
		}
		m.Killed.Add(1)
		dead.Store(true)
		p.Kill(ErrKilled)
		return m.After, ErrKilled
	})
	if m.trap != nil {
		record = trapped{record, m.trap}
	}
	c := m.Config(started, func() error {
		m.Execs++
		if m.Leaving != nil {
			m.Leaving()
		}
		p.Kill(ErrKilled)
		return nil
	})
	c.Cluster = m.membership()
	c.Tracking = watched{record, m.T, m.Seen}
	c.AllowUnsigned = true
	c.MemberTimeout = time.Hour
	if m.peers != nil {
		c.PeerClient = &http.Client{Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
			if p.isDead() {
				return nil, ErrKilled
			}
			return m.peers.RoundTrip(r)
		})}
	}
	if m.Edit != nil {
		m.Edit(&c)
	}
	if replaced.Load() && !m.Damaged { // Edit has prepared data that this binary refuses
		own.Trial.End()
		p.Kill(ErrKilled)
		return m.Boot()
	}
	p.Config = c
	p.Orchestrator, err = upgrade.New(p.reconfigurable())
	if err != nil {
		m.T.Fatal(err)
	}
	p.Operations = p.Internal()
	p.Guard, p.Binaries = own, *Private[*binaries.Set](p.Orchestrator)
	p.Trust = *Private[staging.Trust](p.Orchestrator)
	if m.booted != nil {
		m.booted(p)
	}
	go func() { defer close(p.Ended); p.Err = p.Run(context.WithValue(p.Ctx, inLoop{}, true)) }()
	return p
}

// watched is a store that passes each written run to seen. It fails the test if a value contains a fmt formatting
// error, which vet misses because it accepts any verb for an error.
type watched struct {
	tracking.Store
	t    testing.TB
	seen func(runstate.Run)
}

func (w watched) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	if bytes.Contains(value, []byte("%!")) {
		w.t.Errorf("a garbled text in %s: %s", key, value)
	}
	rev, err := w.Store.Swap(ctx, key, old, value)
	if err == nil && key == runstate.KeyRun && w.seen != nil {
		if r, err := runstate.DecodeRun(value); err == nil {
			w.seen(r)
		}
	}
	return rev, err
}

func (m *Machine) membership() cluster.Membership {
	if m.sim != nil {
		return m.sim.Member(cluster.MemberID(m.ID))
	}
	return cluster.Single(cluster.MemberID(m.ID), "http://"+m.ID)
}

// RunToEnd boots the machine after each exit until the run has ended. It then stops the last process and returns the
// run.
func (m *Machine) RunToEnd() runstate.Run {
	m.T.Helper()
	for range 20 {
		p := m.Boot()
		run, err := p.EndOfRun()
		if err == nil {
			synctest.Wait() // let it clean up after the run
		}
		p.End()
		if err == nil {
			return run
		}
	}
	m.T.Fatalf("the run does not end:\n%s", m.Transcript())
	return runstate.Run{}
}

// Run returns the run on record.
func (m *Machine) Run() runstate.Run { return load(m.T, m.Record, runstate.KeyRun, runstate.DecodeRun) }

// load returns the value of key, and fails the test if that cannot be read.
func load[T any](t testing.TB, store tracking.Store, key string, decode func([]byte) (T, error)) T {
	t.Helper()
	data, _, err := store.Load(context.Background(), key)
	if err != nil {
		t.Fatal(err)
	}
	value, err := decode(data)
	if err != nil {
		t.Fatal(err)
	}
	return value
}

func (m *Machine) Transcript() string {
	var b strings.Builder
	for _, l := range m.Run().Log {
		fmt.Fprintf(&b, "%d %s %s %s\n", l.Seq, l.Member, l.Type, l.Text)
	}
	return b.String()
}

// ReplaceFile replaces the file name in the binary's directory with content, or removes it if content is empty.
func (m *Machine) ReplaceFile(name, content string) {
	m.T.Helper()
	path := m.Beside(name)
	if err := os.Remove(path); err != nil {
		m.T.Fatal(err)
	}
	if content == "" {
		return
	}
	if err := os.WriteFile(path, []byte(content), 0o755); err != nil {
		m.T.Fatal(err)
	}
}
