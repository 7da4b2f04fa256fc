package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// traceFile contains one swap per line, as JSON. A server writes it to its working directory if rehearsal.Traced is
// set.
const traceFile = "swaps.jsonl"

// A swap is one attempt by a server to write the key "run".
type swap struct {
	At    time.Time
	Lost  bool // the compare-and-swap lost to another writer
	Rev   uint64
	Wave  int
	Turns []tracking.Turn
}

// A tracedFleet notes each swap in traceFile.
type tracedFleet struct{ upgrade.Fleet }

func (f tracedFleet) Record() tracking.Store { return tracedRecord{f.Fleet.Record()} }

type tracedRecord struct{ tracking.Store }

func (r tracedRecord) Swap(ctx context.Context, key string, old tracking.Revision, value []byte) (tracking.Revision, error) {
	rev, err := r.Store.Swap(ctx, key, old, value)

	lost := errors.Is(err, tracking.ErrConflict)
	decided := err == nil || lost
	if key == runstate.KeyRun && decided {
		must(trace(value, lost))
	}
	return rev, err
}

// trace appends the write of the encoded run value to traceFile.
func trace(value []byte, lost bool) error {
	run, err := runstate.DecodeRun(value)
	if err != nil {
		return err
	}

	f, err := os.OpenFile(traceFile, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	entry := swap{At: time.Now(), Lost: lost, Rev: run.Rev, Wave: run.Wave.Number, Turns: run.Turns}
	err = json.NewEncoder(f).Encode(entry)
	return errors.Join(err, f.Close())
}
