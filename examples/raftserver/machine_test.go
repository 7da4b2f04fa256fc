package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"testing"

	"github.com/hashicorp/raft"
)

func applied(m *machine, entries ...[]byte) (answers []any) {
	for i, e := range entries {
		answers = append(answers, m.Apply(&raft.Log{Index: uint64(i + 1), Data: e}))
	}
	return answers
}

func noFault(value string) (string, error) { return value, nil }

func TestMachine(t *testing.T) {
	entries := [][]byte{
		change{op: opPut, key: "color", value: "blue"}.encode(),
		change{op: opPut, key: "empty"}.encode(),
		change{op: opPut, key: "color", value: "red"}.encode(),
		change{op: opPut, key: "gone", value: "soon"}.encode(),
		change{op: opDelete, key: "gone"}.encode(),
		change{op: opDelete, key: "never"}.encode(),
	}
	a, b := newMachine(noFault), newMachine(noFault)
	for i, answer := range append(applied(a, entries...), applied(b, entries...)...) {
		if answer != nil {
			t.Errorf("entry %d: %v", i, answer)
		}
	}
	want := map[string]string{"color": "red", "empty": ""}
	if !maps.Equal(a.list(""), want) || !maps.Equal(b.list(""), want) {
		t.Errorf("%v and %v, want %v", a.list(""), b.list(""), want)
	}
	if !maps.Equal(a.list("co"), map[string]string{"color": "red"}) || a.len() != 2 {
		t.Errorf("%d keys, %v", a.len(), a.list("co"))
	}
}

// A malformed entry is an error on every member, and changes nothing.
func TestMachineStrangeEntries(t *testing.T) {
	m := newMachine(noFault)
	whole := change{op: opPut, key: "color", value: "blue"}.encode()
	for _, e := range [][]byte{nil, {}, []byte("x"), {'p'}, whole[:4], append([]byte{'p'}, 0xff, 0xff, 0xff, 0xff, 0xff, 1)} {
		if _, ok := applied(m, e)[0].(error); !ok {
			t.Errorf("%q is taken", e)
		}
	}
	if m.len() != 0 {
		t.Errorf("there is %v", m.list(""))
	}
}

type sink struct {
	bytes.Buffer
	limit     int
	closed    bool
	cancelled bool
}

func (s *sink) Write(p []byte) (int, error) {
	if s.limit > 0 && s.Len()+len(p) > s.limit {
		return 0, io.ErrShortWrite
	}
	return s.Buffer.Write(p)
}
func (s *sink) ID() string    { return "1" }
func (s *sink) Close() error  { s.closed = true; return nil }
func (s *sink) Cancel() error { s.cancelled = true; return nil }

func TestMachineSnapshot(t *testing.T) {
	m := newMachine(noFault)
	for i := range 1000 {
		applied(m, change{op: opPut, key: fmt.Sprint("key ", i), value: string(bytes.Repeat([]byte{0, '\n'}, i))}.encode())
	}
	want := m.list("")
	s, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	applied(m, change{op: opPut, key: "later"}.encode()) // after the snapshot
	var out sink
	if err := s.Persist(&out); err != nil || !out.closed || out.cancelled {
		t.Fatalf("persist: %v, %+v", err, out)
	}
	var again sink
	s.Persist(&again)
	if !bytes.Equal(out.Bytes(), again.Bytes()) {
		t.Error("the same state gives different snapshots")
	}

	n := newMachine(noFault)
	applied(n, change{op: opPut, key: "before"}.encode()) // removed by Restore
	if err := n.Restore(io.NopCloser(bytes.NewReader(out.Bytes()))); err != nil {
		t.Fatal(err)
	}
	if !maps.Equal(n.list(""), want) {
		t.Errorf("%d keys came back, want %d", n.len(), len(want))
	}

	// An invalid snapshot changes nothing.
	for name, b := range map[string][]byte{"none": nil, "cut": out.Bytes()[:out.Len()-1], "newer": append([]byte{snapshotFormat + 1}, out.Bytes()[1:]...)} {
		if err := n.Restore(io.NopCloser(bytes.NewReader(b))); err == nil || !maps.Equal(n.list(""), want) {
			t.Errorf("%s: %v, %d keys", name, err, n.len())
		}
	}
	full := sink{limit: 100}
	if err := s.Persist(&full); !errors.Is(err, io.ErrShortWrite) || !full.cancelled || full.closed {
		t.Errorf("a full disk: %v, %+v", err, full)
	}
}

// The sum depends on the state alone, and its value is fixed for as long as the scheme keeps its name.
func TestMachineChecksum(t *testing.T) {
	put := func(key, value string) []byte { return change{op: opPut, key: key, value: value}.encode() }
	remove := func(key string) []byte { return change{op: opDelete, key: key}.encode() }
	with := func(entries ...[]byte) *machine {
		m := newMachine(noFault)
		applied(m, entries...)
		return m
	}
	direct, restored := with(put("a", "1"), put("b", "2")), with(put("replaced", "0"))
	var out sink
	s, _ := direct.Snapshot()
	if err := errors.Join(s.Persist(&out), restored.Restore(io.NopCloser(&out))); err != nil {
		t.Fatal(err)
	}
	const want = "xor-sha256/1 8d0dfbb6d4b1635b674890a108ad14c92d9a1b566cf3994058f71d3a7f0716d6"
	for name, c := range map[string]struct {
		m     *machine
		equal bool
	}{
		"direct":          {direct, true},
		"restored":        {restored, true},
		"another order":   {with(put("b", "2"), put("a", "1")), true},
		"overwritten":     {with(put("a", "0"), put("a", "1"), put("a", "1"), put("b", "2")), true},
		"deleted":         {with(put("a", "1"), put("c", "3"), remove("c"), remove("d"), put("b", "2")), true},
		"swapped values":  {with(put("a", "2"), put("b", "1")), false},
		"value in a key":  {with(put("a1", ""), put("b", "2")), false},
		"one empty value": {with(put("a", "1"), put("b", "2"), put("c", "")), false},
	} {
		scheme, sum, err := c.m.Checksum()
		if got := fmt.Sprintf("%s %x", scheme, sum); err != nil || (got == want) != c.equal {
			t.Errorf("%s: %s, %v; want equal to %s: %v", name, got, err, want, c.equal)
		}
	}
}
