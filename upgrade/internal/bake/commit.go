package bake

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
)

// End ends the bake time of this member, durably: from then on it does not go back by itself.
func (m *Monitor) End() error {
	if !m.c.Started.Baking() {
		return nil
	}
	return m.c.Started.Ledger.Edit(func(j *journal.Journal) { j.Bake = journal.Bake{} })
}

// EndAll ends the bake time on all members of v, whose answers these are, and reports whether one was in it. The
// error is a refusal if a member may still be.
func (m *Monitor) EndAll(ctx context.Context, v decide.View, answers map[string]api.PeerReport) (ended bool, err error) {
	// A member that is down leaves its bake time by its clock, which may differ from this one.
	lapses := v.Run.Ended.Add(v.Run.Rules.BakeTime + 2*Grace)
	var baking []cluster.Member
	var silent []string
	for _, member := range v.Members {
		id := string(member.ID)
		switch a, answered := answers[id]; {
		case id == m.c.Self:
		case answered && a.Bake != nil && !a.Bake.Until.IsZero():
			baking = append(baking, member)
		case !answered && v.Run.Rules.BakeTime > 0 && v.Now.Before(lapses) && !slices.Contains(v.Run.Forgotten, id):
			silent = append(silent, id)
		}
	}
	if len(silent) == 0 {
		silent = m.c.Peers.EndBake(ctx, baking)
	}
	if len(silent) > 0 {
		return false, &api.Refusal{Kind: api.Conflict, Reason: reasons.Baking, Member: silent[0], Until: lapses,
			Message: strings.Join(silent, " and ") + " has not confirmed the end of its bake time, and might still go back by itself",
			Remedy:  "bring it back, or wait; then commit"}
	}
	ended = len(baking) > 0 || m.c.Started.Baking()
	return ended, m.End()
}

// Describe says what a bake time of that length means for an upgrade of the members of v, a sentence each. With
// earlier, the new binary has an earlier version of the library. With copies, the library keeps copies of the data.
// With stays, StartLimit forbids going back.
func Describe(v decide.View, length time.Duration, to string, earlier, copies, stays bool) []string {
	switch {
	case length <= 0:
		return nil
	case earlier:
		return []string{to + " has an earlier version of the library, which knows no bake time: it is not watched after the run"}
	}
	watched := "after the run " + to + " is watched for " + length.String()
	if stays {
		return []string{watched + "; a failure only raises the alarm, since StartLimit says that nothing is put back by itself"}
	}
	text := []string{watched + ", and rolled back once if it keeps crashing or stays unhealthy"}
	var old []string
	for _, member := range v.Members {
		if id := string(member.ID); id != v.Self && v.Reports[id].Version != "" && !v.Supports(id, decide.FeatureBake) {
			old = append(old, id)
		}
	}
	if len(old) > 0 {
		text = append(text, "with an earlier version of the library, "+strings.Join(old, " and ")+" cannot keep the bake time in a retry, "+
			"nor ask for the rollback or raise the alarm after going back: the other members do that")
		if copies {
			text = append(text, "that version might replace the data by their copy, so a failure there only raises the alarm")
		}
	}
	return text
}
