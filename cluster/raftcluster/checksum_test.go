package raftcluster

import (
	"errors"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// A summed rejects the entry "bad". Its checksum is all other entries.
type summed struct {
	text
	calls int
}

func (h *summed) Apply(l *raft.Log) any {
	if string(l.Data) == "bad" {
		return errors.New("rejected")
	}
	return h.text.Apply(l)
}

func (h *summed) Checksum() (string, []byte, error) {
	h.calls++
	return "lines", []byte(h.lines), nil
}

type summedBatching struct{ *summed }

func (h summedBatching) ApplyBatch(logs []*raft.Log) (results []any) {
	for _, l := range logs {
		results = append(results, h.Apply(l))
	}
	return results
}

func TestWrappedStateMachineIsObserved(t *testing.T) {
	var logs []*raft.Log
	for i, data := range []string{"a", "marker-old", "bad", "b", "marker-new", "c", "marker-new"} {
		l := &raft.Log{Index: uint64(i + 1), Type: raft.LogCommand, Data: []byte(data)}
		if strings.HasPrefix(data, "marker") {
			l.Data, l.Extensions = command{key: "checksum", value: l.Data}.encode(), []byte(recordEntry)
		}
		logs = append(logs, l)
	}
	for name, wrap := range map[string]func(*summed) raft.FSM{
		"Wrap":        func(h *summed) raft.FSM { return Wrap(h) },
		"WrapEntries": func(h *summed) raft.FSM { return WrapEntries(h, new(Machine)) },
		"in batches":  func(h *summed) raft.FSM { return Wrap(summedBatching{h}) },
	} {
		app := new(summed)
		fsm := wrap(app)
		observer := fsm.(interface{ layer() *wrapped }).layer().replica
		observer.Expect("marker-new")
		if batches, ok := fsm.(raft.BatchingFSM); ok {
			batches.ApplyBatch(logs)
		} else {
			for _, l := range logs {
				fsm.Apply(l)
			}
		}
		sum, err := observer.Checksum(t.Context(), "marker-new")
		if err != nil || string(sum.Sum) != "a\nb\n" || app.calls != 1 || app.lines != "a\nb\nc\n" {
			t.Errorf("%s: sum %q, %v; %d calls; state %q", name, sum.Sum, err, app.calls, app.lines)
		}
		if succeeded, failed := observer.Counts(); succeeded != 3 || failed != 1 || observer.Rejections().Indexes[0] != 3 {
			t.Errorf("%s: %d succeeded; %+v", name, succeeded, observer.Rejections())
		}
		if observer.Rebuilt() != (name != "WrapEntries") {
			t.Errorf("%s: rebuilt is %v", name, observer.Rebuilt())
		}
	}
}
