package raftcluster

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// A storeOnDisk stands in for a log and stable store on disk.
type storeOnDisk struct{ *raft.InmemStore }

// warnings is a Logger that collects the warnings about a port.
type warnings struct {
	nopLogger
	strings.Builder
}

func (w *warnings) Warn(msg string, args ...any) {
	if slices.Contains(args, any("address")) {
		fmt.Fprintln(w, msg, args)
	}
}

func TestOpenPortOfANewMember(t *testing.T) {
	const port = "192.0.2.1:7000"

	for name, test := range map[string]struct {
		config   TransportConfig
		variable string
		entries  uint64
		snapshot bool
		inMemory bool

		wantRefusal, wantWarning bool
	}{
		"without state":           {wantRefusal: true},
		"only bootstrapped":       {entries: 1, wantRefusal: true},
		"the variable is off":     {variable: "0", wantRefusal: true},
		"allowed by the setting":  {config: TransportConfig{AllowOpenPort: true}},
		"allowed by the variable": {variable: "1"},
		"with a log":              {entries: 2, wantWarning: true},
		"with only a snapshot":    {snapshot: true, wantWarning: true},
		"with stores in memory":   {inMemory: true, wantWarning: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(openPortVariable, test.variable)
			transport, err := NewTransport("127.0.0.1:0", nil, test.config)
			if err != nil {
				t.Fatal(err)
			}
			defer transport.Close()
			var logged warnings
			transport.log = &logged
			transport.toMembers.(members).s.exposure.openAt(bound{addr: port}.Addr())

			memory := raft.NewInmemStore()
			for index := uint64(1); index <= test.entries; index++ {
				_ = memory.StoreLog(&raft.Log{Index: index, Term: 1, Type: raft.LogNoop})
			}
			var stable raft.StableStore = storeOnDisk{memory}
			if test.inMemory {
				stable = memory
			}
			snapshots := raft.NewInmemSnapshotStore()
			if test.snapshot {
				_, _ = snapshots.Create(1, 5, 1, raft.Configuration{}, 1, transport)
			}

			config := raft.DefaultConfig()
			config.LocalID = "m1"
			config.LogOutput = io.Discard
			r, err := transport.NewRaft(config, noState{}, storeOnDisk{memory}, stable, snapshots)
			if err == nil {
				_ = r.Shutdown().Error()
			}

			refused := errors.Is(err, fs.ErrInvalid) && strings.Contains(err.Error(), openPortVariable)
			if refused != test.wantRefusal || (err != nil && !refused) {
				t.Errorf("got %v, want a refusal: %v", err, test.wantRefusal)
			}
			if warned := strings.Contains(logged.String(), port); warned != test.wantWarning {
				t.Errorf("logged %q, want a warning: %v", logged.String(), test.wantWarning)
			}
			if conn, err := net.Dial("tcp", string(transport.LocalAddr())); err == nil {
				conn.Close()
				t.Error("the port is still open")
			}
		})
	}
}

// noState is a state machine that keeps nothing.
type noState struct{ raft.FSM }

func (noState) Restore(io.ReadCloser) error { return nil }
