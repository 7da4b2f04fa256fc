package screen

import (
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A LogFilter selects the lines of a run's event log that a watch prints as text. It drops the protocol's internal
// steps, and delays the events that the run's result would repeat until it is clear that the run goes on.
type LogFilter struct {
	delayed []tracking.Line
}

// Line returns the lines to print now that l has arrived. s is the latest status.
func (f *LogFilter) Line(s *api.Status, l tracking.Line) []tracking.Line {
	switch l.Type {
	case "member.claimed", "member.rejoining":
		return nil
	case "member.prepared":
		return nil // a failed drain returns to this state; the result has its cause if it persists
	case "run.finished", "run.failed":
		return nil // the result reports these, with advice
	case "member.granted", "member.restarting", "member.accepted", "member.done":
		if situation.Single(s) { // the only member's turn is the run
			return nil
		}
	case "member.failed", "member.put-back", "member.cut", "member.warning", "member.data", "canary.alarm":
		f.delayed = append(f.delayed, l)
		return nil
	}
	return append(f.Flush(), l)
}

// Status returns the delayed lines if s shows that the run has come to a halt after them, so that no result is near.
func (f *LogFilter) Status(s *api.Status) []tracking.Line {
	if len(f.delayed) == 0 || situation.Ended(s) {
		return nil
	}

	lastEvent := f.delayed[len(f.delayed)-1].At
	waitsAnew := s.Waiting != nil && !isRoutine(s.Waiting) && s.Waiting.Since.After(lastEvent)
	if s.Paused != nil || waitsAnew {
		return f.Flush()
	}
	return nil
}

// End returns the delayed lines that the EndingText of s does not cover.
func (f *LogFilter) End(s *api.Status) []tracking.Line {
	return slices.DeleteFunc(f.Flush(), func(l tracking.Line) bool { return endingCovers(s, l) })
}

// Flush returns all delayed lines.
func (f *LogFilter) Flush() []tracking.Line {
	lines := f.delayed
	f.delayed = nil
	return lines
}

// endingCovers reports whether the EndingText of s states the delayed event l.
func endingCovers(s *api.Status, l tracking.Line) bool {
	switch l.Type {
	case "member.failed", "member.put-back":
		return endedInFailure(s) && s.Run != nil && l.Member == deref(s.Run.FailedMember)
	case "member.cut":
		isCut := func(f situation.Finding) bool { return f.Topic == situation.TopicCut }
		return slices.ContainsFunc(situation.Of(s, s.ObservedAt).Findings, isCut)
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
