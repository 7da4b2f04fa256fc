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

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/clustertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binaries"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A Machine is a server in a test: a directory with a program, a record and an
// archive store that outlive its processes.
type Machine struct {
	T      *testing.T
	Path   string // of the program
	Record *trackingtest.Memory
	Blobs  *archivetest.Memory

	ID      string                // of the member
	sim     *clustertest.Sim      // nil: a cluster of one
	peers   http.RoundTripper     // of the other members; nil if there are none
	booted  func(*Proc)           // is called before the loop of a new process begins
	Leaving func()                // is called when a process is about to restart
	Seen    func(tracking.Run)    // is called when a swap of the run has happened, before its caller knows
	trap    *Trap                 // of the cluster that it is a part of, if any
	Edit    func(*upgrade.Config) // of every process that boots
	Damaged bool                  // the journal is, and the start says so
	Boots   int
	Execs   int
	Crash   int  // kills the process at this operation on the record; 0 never
	After   bool // the operation is applied before it dies
	Ops     atomic.Int64
	Killed  atomic.Int64
}

func NewMachine(t *testing.T) *Machine {
	t.Helper()
	m := &Machine{T: t, ID: "m1", Path: filepath.Join(hosttest.FastDir(t), "kvd"), Record: trackingtest.NewMemory(),
		Blobs: &archivetest.Memory{}}
	if err := os.WriteFile(m.Path, []byte(Script("1.0.0")), 0o755); err != nil {
		t.Fatal(err)
	}
	return m
}

// Ballast may stand before a Script, to make it as large as a program. It begins with the texts that programs are scanned for.
var Ballast = sync.OnceValue(func() string {
	return "#!/bin/sh\n# LEADERLAST_PROBE json:\"args_sum\n#" + strings.Repeat(" ", 4<<20) + "\n"
})

// Installed is the version that starting the server would start.
func (m *Machine) Installed() string {
	m.T.Helper()
	b, err := os.ReadFile(m.Path)
	if err != nil {
		m.T.Fatalf("there is no program at the path: %v", err)
	}
	script := strings.TrimPrefix(string(b), Ballast())
	_, rest, _ := strings.Cut(script, `"version":"`)
	if version, _, _ := strings.Cut(rest, `"`); script == Script(version) {
		return version
	}
	m.T.Fatalf("the program at the path is none of ours:\n%s", b)
	return ""
}

// Leftovers are the files beside the program that should not be there once
// nothing is in flight.
func (m *Machine) Leftovers() []string {
	return slices.DeleteFunc(m.Beside(), func(name string) bool { return strings.HasPrefix(name, ".kvd.kept.") })
}

// Beside are the files beside the program but for those that are always there. Programs
// that a rollback may go to are among them unless all members run one version.
func (m *Machine) Beside() []string {
	entries, err := os.ReadDir(filepath.Dir(m.Path))
	if err != nil {
		m.T.Fatal(err)
	}
	var left []string
	for _, e := range entries {
		switch e.Name() {
		case "kvd", ".kvd.previous", ".kvd.upgrade.json":
		default:
			left = append(left, e.Name())
		}
	}
	return left
}

// Boot starts the program at the path.
func (m *Machine) Boot() *Proc {
	m.T.Helper()
	swap.AwaitForks() // the child of a parallel test has the last process's lock on the program until its exec
	m.Boots++
	p := &Proc{Ended: make(chan struct{})}
	p.Ctx, p.Kill = context.WithCancelCause(m.T.Context())
	id := upgrade.Identity{Product: "kvd", Version: m.Installed()}
	own := guard.NewStarted(guard.Identity(id))
	own.BootID, own.Process.Start = fmt.Sprintf("%s-boot%d", m.ID, m.Boots), func(string) error {
		if p.Orchestrator != nil { // its goroutines end with the process
			p.Kill(ErrKilled)
			<-p.Ended
		}
		return ErrKilled
	}
	own.Clock = NewClock()
	own.Parent = os.Getpid // who waits for it is in the same process here
	own.Exit = func(int) { p.Kill(ErrKilled) }
	program, err := upgrade.ProgramAt(m.Path)
	if err == nil {
		err = own.BootAs(Inner(program))
	}
	if errors.Is(err, ErrKilled) && !m.Damaged { // this start has put the previous program back
		p.Kill(ErrKilled)
		return m.Boot()
	}
	started, _ := Hosted(own, nil)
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
	c := upgrade.Config{
		Started: started, Archives: m.Blobs, Cluster: m.membership(), Tracking: watched{record, m.T, m.Seen},
		AllowUnsigned: true, Logger: hclog.NewNullLogger(), MemberTimeout: time.Hour,
		Drain: func(context.Context) (func(), error) { return func() {}, nil },
		Restart: restart.Method{
			Name:  "test",
			Check: func(context.Context, string) error { return nil },
			Restart: func(context.Context, string) error {
				m.Execs++
				if m.Leaving != nil {
					m.Leaving()
				}
				p.Kill(ErrKilled)
				return nil
			},
		},
	}
	if m.peers != nil {
		c.PeerClient = &http.Client{Transport: m.peers}
	}
	if m.Edit != nil {
		m.Edit(&c)
	}
	p.Config = c
	if p.Orchestrator, err = upgrade.New(p.reconfigurable()); err != nil {
		m.T.Fatal(err)
	}
	p.Guard, p.Binaries = own, *Private[*binaries.Set](p.Orchestrator)
	p.Trust = *Private[staging.Trust](p.Orchestrator)
	if m.booted != nil {
		m.booted(p)
	}
	go func() { defer close(p.Ended); p.Err = p.Run(context.WithValue(p.Ctx, inLoop{}, true)) }()
	return p
}

// watched is a store that tells of the runs that are swapped into it. It fails the test for a value
// with a text that fmt could not format: vet accepts any verb for an error.
type watched struct {
	tracking.Store
	t    testing.TB
	seen func(tracking.Run)
}

func (w watched) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	if bytes.Contains(value, []byte("%!")) {
		w.t.Errorf("a garbled text in %s: %s", key, value)
	}
	rev, err := w.Store.Swap(ctx, key, old, value)
	if err == nil && key == tracking.KeyRun && w.seen != nil {
		if r, err := tracking.DecodeRun(value); err == nil {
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

// Live boots the machine again and again until the run of the record has ended, and
// the last program rests.
func (m *Machine) Live() tracking.Run {
	m.T.Helper()
	for range 20 {
		p := m.Boot()
		run, err := p.EndOfRun()
		if err == nil {
			synctest.Wait() // for what it tidies up after the end
		}
		p.Kill(ErrKilled)
		<-p.Ended
		if err == nil {
			return run
		}
	}
	m.T.Fatalf("the run does not end:\n%s", m.Transcript())
	return tracking.Run{}
}

// Run returns the run on record.
func (m *Machine) Run() tracking.Run { return load(m.T, m.Record, tracking.KeyRun, tracking.DecodeRun) }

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

// Spoil replaces a file beside the program, or removes it.
func (m *Machine) Spoil(name, content string) {
	m.T.Helper()
	path := filepath.Join(filepath.Dir(m.Path), name)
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
