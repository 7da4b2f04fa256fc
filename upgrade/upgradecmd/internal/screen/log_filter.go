package screen

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A LogFilter selects the lines of a run's event log that a watch prints as text. It drops the protocol's internal
// steps, and delays the events that the run's result would repeat until it is clear that the run goes on.
type LogFilter struct {
	delayed  []tracking.Line
	cuts     []tracking.Line // left to the result, which states them even if the run goes on
	warnings []tracking.Line // those that were printed
}

// typeDelayed replaces the type of a line with which a member returns to the prepared state, as after a failed drain.
const typeDelayed = "member.delayed"

// Line returns the lines to print now that l has arrived. s is the latest status.
func (f *LogFilter) Line(s *api.Status, l tracking.Line) []tracking.Line {
	switch l.Type {
	case "member.claimed":
		return nil
	case "member.prepared":
		if !endsPreparation(s, l) {
			l.Type = typeDelayed
			f.delayed = append(f.delayed, l)
		}
		return nil
	case "member.rejoining": // the member has restarted, so no result will state what has delayed it
		if slices.ContainsFunc(f.delayed, func(l tracking.Line) bool { return l.Type == typeDelayed }) {
			return f.release()
		}
		return nil
	case "member.cut":
		f.cuts = append(f.cuts, l)
		return nil
	case "run.finished", "run.failed":
		return nil // the result reports these, with advice
	case "member.granted", "member.restarting", "member.accepted", "member.done":
		if situation.Single(s) { // the only member's turn is the run
			return nil
		}
	case "member.failed", "member.put-back", "member.warning", "member.data", "canary.alarm":
		f.delayed = append(f.delayed, l)
		return nil
	}
	return append(f.release(), l)
}

// endsPreparation reports whether the member.prepared line l directly follows the claim of a turn in the log of s.
func endsPreparation(s *api.Status, l tracking.Line) bool {
	for _, earlier := range slices.Backward(s.Transcript.Lines) {
		if earlier.Seq >= l.Seq || earlier.Member != l.Member {
			continue
		}
		switch earlier.Type {
		case "member.claimed":
			return true
		case "member.prepared", "member.restarting":
			return false
		}
	}
	return false // the log has dropped the earlier lines, and a line too many does less harm than a lost one
}

// Status returns the delayed lines if s shows that the run has come to a halt after them, so that no result is near.
func (f *LogFilter) Status(s *api.Status) []tracking.Line {
	if len(f.delayed) == 0 || situation.Ended(s) {
		return nil
	}

	lastEvent := f.delayed[len(f.delayed)-1].At
	waitsAnew := s.Waiting != nil && !isRoutine(s.Waiting) && s.Waiting.Since.After(lastEvent)
	if s.Paused != nil || waitsAnew {
		return f.release()
	}
	return nil
}

// End returns the delayed lines that the EndingText of s does not cover.
func (f *LogFilter) End(s *api.Status) []tracking.Line {
	isCovered := func(l tracking.Line) bool { return endingCovers(s, l) }
	f.delayed = slices.DeleteFunc(f.delayed, isCovered)
	f.cuts = slices.DeleteFunc(f.cuts, isCovered)
	return f.Flush()
}

// Flush returns all delayed lines.
func (f *LogFilter) Flush() []tracking.Line {
	lines := append(f.release(), f.cuts...)
	f.cuts = nil
	slices.SortStableFunc(lines, func(a, b tracking.Line) int { return a.Seq - b.Seq })
	return lines
}

// release returns the delayed lines, except for those about cut work.
func (f *LogFilter) release() []tracking.Line {
	lines := f.delayed
	f.delayed = nil
	for _, l := range lines {
		if l.Type == "member.warning" {
			f.warnings = append(f.warnings, l)
		}
	}
	return lines
}

// WithoutPrinted returns a copy of s for EndingText, whose event log lacks the warnings that were printed already.
func (f *LogFilter) WithoutPrinted(s api.Status) *api.Status {
	s.Transcript.Lines = slices.DeleteFunc(slices.Clone(s.Transcript.Lines), func(l tracking.Line) bool {
		return slices.ContainsFunc(f.warnings, func(printed tracking.Line) bool { return printed.Seq == l.Seq })
	})
	return &s
}

// endingCovers reports whether the EndingText of s states the delayed event l.
func endingCovers(s *api.Status, l tracking.Line) bool {
	switch l.Type {
	case "member.failed", "member.put-back":
		return endedInFailure(s) && s.Run != nil && l.Member == deref(s.Run.FailedMember)
	case typeDelayed:
		return endedInFailure(s) && s.Run != nil && l.Member == deref(s.Run.FailedMember) &&
			deref(s.Run.Reason) == reasons.DrainFailed
	case "member.cut":
		return endingListsCut(s, l)
	case "member.warning":
		return slices.ContainsFunc(s.Transcript.Lines, func(kept tracking.Line) bool { return kept.Seq == l.Seq })
	case "member.data":
		return slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
			return m.ID == l.Member && m.Data != nil && m.Data.Outcome != ""
		})
	case "canary.alarm":
		return s.Analysis != nil && s.Analysis.Alarm != ""
	}
	return false
}

// endingListsCut reports whether the EndingText of s states the cut work in l.
func endingListsCut(s *api.Status, l tracking.Line) bool {
	isCut := func(f situation.Finding) bool { return f.Topic == situation.TopicCut }
	if !slices.ContainsFunc(situation.In(s).Findings, isCut) {
		return false
	}

	// The run keeps the first notes, and only counts the others.
	cut := s.Run.Cut
	return cut.Total == len(cut.Lines) || slices.ContainsFunc(cut.Lines, func(kept tracking.Line) bool {
		return kept.Member == l.Member && kept.At.Equal(l.At)
	})
}
