package decide

import (
	"encoding/json"
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
)

// This file stores the values of the run for the search of drains. It drops whatever decides nothing, such as texts,
// times and counters, so that equivalent states are equal.

// exitedBoot is the ID of every process that has exited. A running process has its ID from runningBoots.
const exitedBoot = "exited"

// A drainRecord is an immutable value of the run. Equal values share one drainRecord.
type drainRecord struct {
	run       runstate.Run
	afterExit [modelMax]*drainRecord // caches the results of withoutProcess
}

// drainRecords holds the values of one search, by their JSON.
type drainRecords map[string]*drainRecord

// store returns the record for r.
func (all drainRecords) store(r runstate.Run) *drainRecord {
	r = essentialRun(r)
	data, err := json.Marshal(r)
	if err != nil {
		panic(err)
	}

	if all[string(data)] == nil {
		all[string(data)] = &drainRecord{run: r}
	}
	return all[string(data)]
}

// withoutProcess returns record as it reads once the process of member i has exited, so that the next process can
// have the same ID.
func (all drainRecords) withoutProcess(record *drainRecord, i int) *drainRecord {
	if record.afterExit[i] != nil {
		return record.afterExit[i]
	}

	r := essentialRun(record.run) // a copy that shares no turns
	boots := []*string{&r.Boot}
	addTurn := func(t *tracking.Turn) { boots = append(boots, &t.OldBoot, &t.NewBoot, &t.Asked, &t.Answer) }
	for k := range r.Turns {
		addTurn(&r.Turns[k])
	}
	if r.Restart != nil && r.Restart.Turn != nil {
		addTurn(r.Restart.Turn)
	}

	for _, boot := range boots {
		if *boot == runningBoots[i] {
			*boot = exitedBoot
		}
	}

	record.afterExit[i] = all.store(r)
	return record.afterExit[i]
}

// essentialRun returns a copy of r without the details that decide nothing.
func essentialRun(r runstate.Run) runstate.Run {
	kept := runstate.Run{
		ID: r.ID, Kind: r.Kind, Status: r.Status, Wish: r.Wish, From: r.From, Archive: r.Archive, Ran: r.Ran,
		Fleet: r.Fleet, Restart: essentialRestart(r.Restart),
	}
	if r.Status != tracking.Working {
		return kept
	}

	kept.Started = r.Started
	kept.Boot = r.Boot
	kept.Rules = r.Rules
	kept.Overrides = r.Overrides
	kept.Wave = r.Wave
	kept.Forgotten = r.Forgotten
	kept.Stalled = slices.Sorted(slices.Values(r.Stalled))
	kept.Waiting = essentialWait(r.Waiting)
	for _, t := range r.Turns {
		kept.Turns = append(kept.Turns, essentialTurn(t))
	}

	if r.LastMember != "" { // it only matters whether any turn was granted
		kept.LastMember = memberName(0)
	}
	return kept
}

// essentialRestart is like essentialRun, for a drain or rolling restart. r may be nil.
func essentialRestart(r *tracking.Restart) *tracking.Restart {
	if r == nil {
		return nil
	}
	if !r.InProgress() {
		return &tracking.Restart{
			ID: r.ID, Status: r.Status, Wish: r.Wish, Ended: modelNow, RollbackWaits: r.RollbackWaits,
		}
	}

	kept := *r
	kept.Series = ""
	kept.Waiting = essentialWait(r.Waiting)
	if r.Turn != nil {
		turn := essentialTurn(*r.Turn)
		kept.Turn = &turn
	}

	// An overdue drain differs only in this reason. A write of it therefore leads back to the same state.
	if w := kept.Waiting; w != nil && (w.Reason == reasons.DrainOverdue || w.Reason == reasons.Drained) {
		kept.Waiting = &tracking.Waiting{Reason: reasons.Drained, Member: w.Member}
	}
	return &kept
}

// essentialTurn is like essentialRun, for a turn.
func essentialTurn(t tracking.Turn) tracking.Turn {
	t.Since = canonTime(t.Since)
	t.Began = canonTime(t.Began)
	t.Text = ""
	t.Handovers = 0
	t.Waiting = essentialWait(t.Waiting)
	return t
}

// essentialWait is like essentialRun, for a wait reason. w may be nil.
func essentialWait(w *tracking.Waiting) *tracking.Waiting {
	if w == nil {
		return nil
	}
	return &tracking.Waiting{
		Gate: w.Gate, Reason: w.Reason, Member: w.Member, Because: w.Because, Message: w.Message,
		Until: canonTime(w.Until),
	}
}
