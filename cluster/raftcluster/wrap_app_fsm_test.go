package raftcluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// A text is an application state machine that stores each entry as a line.
type text struct{ lines string }

func (h *text) Apply(l *raft.Log) any {
	h.lines += string(l.Data) + "\n"
	return string(l.Data)
}

func (h *text) Restore(r io.ReadCloser) error {
	data, err := io.ReadAll(r)
	h.lines = string(data)
	return err
}

func (h *text) Snapshot() (raft.FSMSnapshot, error) { return &frozen{text: h.lines}, nil }

type frozen struct{ text string }

func (s *frozen) Persist(sink raft.SnapshotSink) error {
	_, err := io.WriteString(sink, s.text)
	return errors.Join(err, sink.Close())
}

func (*frozen) Release() {}

type textConfigured struct{ text }

func (h *textConfigured) StoreConfiguration(index uint64, _ raft.Configuration) {
	h.lines += fmt.Sprintln("configuration", index)
}

type textBatching struct{ textConfigured }

func (h *textBatching) ApplyBatch(logs []*raft.Log) (results []any) {
	for _, l := range logs {
		results = append(results, h.Apply(l))
	}
	h.lines += fmt.Sprintln("batch of", len(logs))
	return results
}

// textBatches batches, and stores no configuration.
type textBatches struct{ text }

func (h *textBatches) ApplyBatch(logs []*raft.Log) []any { return make([]any, len(logs)) }

type sink struct {
	bytes.Buffer
	broken    error
	cancelled bool
}

func (s *sink) Write(p []byte) (int, error) {
	if s.broken != nil {
		return 0, s.broken
	}
	return s.Buffer.Write(p)
}
func (s *sink) ID() string    { return "" }
func (s *sink) Close() error  { return nil }
func (s *sink) Cancel() error { s.cancelled = true; return nil }

func written(t *testing.T, f raft.FSM) string {
	t.Helper()
	snapshot, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Release()
	var s sink
	if err := snapshot.Persist(&s); err != nil {
		t.Fatal(err)
	}
	return s.String()
}

func recordLog(index uint64, command []byte) *raft.Log {
	return &raft.Log{Index: index, Data: command, Extensions: []byte(recordEntry)}
}

// A snapshot contains the record once there is one, and restores both it and the application's state.
func TestWrapSnapshots(t *testing.T) {
	app := &text{}
	f := Wrap(app)
	f.Apply(&raft.Log{Index: 1, Data: []byte("a")})
	if got := written(t, f); got != "a\n" {
		t.Errorf("before anything is staged: %q", got)
	}
	f.Apply(recordLog(2, swapOf(1, "run", 0, "v")))
	f.Apply(&raft.Log{Index: 3, Data: []byte("b")})
	whole := written(t, f)
	if !strings.HasPrefix(whole, recordHead) || !strings.HasSuffix(whole, "}a\nb\n") {
		t.Fatalf("with a record: %q", whole)
	}
	other := &text{lines: "left over"}
	g := Wrap(other).(*wrapped)
	if err := g.Restore(io.NopCloser(strings.NewReader(whole))); err != nil || other.lines != "a\nb\n" {
		t.Fatalf("restored %q, %v", other.lines, err)
	}
	if v, found, err := g.record.load("run"); err != nil || !found || string(v.data) != "v" {
		t.Errorf("restored the record: %q, %v, %v", v.data, found, err)
	}
	if err := g.Restore(io.NopCloser(strings.NewReader(whole[:len(recordHead)+20]))); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("cut short: %v", err)
	}
	for _, plain := range []string{"", "{}", recordHead, strings.Repeat("x", 100)} {
		if err := g.Restore(io.NopCloser(strings.NewReader(plain))); err != nil || other.lines != plain || !g.record.blank() {
			t.Errorf("%q: restored %q, %v", plain, other.lines, err)
		}
	}

	snapshot, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	full := &sink{broken: errors.New("the disk is full")}
	if err := snapshot.Persist(full); !errors.Is(err, full.broken) || !full.cancelled {
		t.Errorf("a full disk: %v, cancelled: %v", err, full.cancelled)
	}
}

// An application whose snapshots are files stores the record in them itself.
func TestWrapEntries(t *testing.T) {
	var record Machine
	app := &text{}
	f := WrapEntries(app, &record)
	f.Apply(recordLog(1, swapOf(1, "run", 0, "v")))
	f.Apply(&raft.Log{Index: 2, Data: []byte("a")})
	if got := written(t, f); got != "a\n" || record.blank() {
		t.Errorf("%q; the record is blank: %v", got, record.blank())
	}
	if err := f.Restore(io.NopCloser(strings.NewReader(recordHead))); err != nil || app.lines != recordHead || record.blank() {
		t.Errorf("restored %q, %v; the record is blank: %v", app.lines, err, record.blank())
	}
}

// An entry written for a client goes to the application, even if its data look like a command of the record.
func TestWrapForged(t *testing.T) {
	app := &text{}
	f := Wrap(app).(*wrapped)
	command := swapOf(1, "run", 0, "v")
	if got := f.Apply(&raft.Log{Index: 1, Data: command}); got != string(command) || !f.record.blank() {
		t.Errorf("the host was asked: %v; the record is blank: %v", got == string(command), f.record.blank())
	}
}

// The wrapper implements the same optional raft interfaces as the application's state machine.
func TestWrapOptional(t *testing.T) {
	for _, app := range []raft.FSM{&text{}, &textConfigured{}, &textBatches{}, &textBatching{}} {
		f := Wrap(app)
		_, batches := app.(raft.BatchingFSM)
		_, stores := app.(raft.ConfigurationStore)
		if _, ok := f.(raft.BatchingFSM); ok != batches {
			t.Errorf("%T: BatchingFSM %v, want %v", app, ok, batches)
		}
		c, ok := f.(raft.ConfigurationStore)
		if ok != stores {
			t.Errorf("%T: ConfigurationStore %v, want %v", app, ok, stores)
		}
		if ok {
			c.StoreConfiguration(7, raft.Configuration{})
		}
	}
	app := &textBatching{}
	f := Wrap(app).(raft.BatchingFSM)
	f.(raft.ConfigurationStore).StoreConfiguration(7, raft.Configuration{})
	results := f.ApplyBatch([]*raft.Log{{Index: 8, Data: []byte("a")}, recordLog(9, swapOf(1, "run", 0, "v")), {Index: 10, Data: []byte("b")}})
	if !slices.Equal(results, []any{"a", any(outcome{rev: 1}), "b"}) {
		t.Errorf("results %v", results)
	}
	f.ApplyBatch([]*raft.Log{recordLog(11, swapOf(2, "run", 1, "w"))})
	if want := "configuration 7\na\nb\nbatch of 2\n"; app.lines != want {
		t.Errorf("the host saw %q, want %q", app.lines, want)
	}
	if at := f.(interface{ layer() *wrapped }).layer().applied.Load(); at != 11 {
		t.Errorf("applied %d, want 11", at)
	}
}
