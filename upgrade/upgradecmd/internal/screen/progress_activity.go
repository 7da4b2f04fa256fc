package screen

import (
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// This file describes on one line what a command is doing. A terminal has that as its live line, and a log gets it
// after the word "still".

// An upload holds the progress of an upload.
type upload struct {
	sent, total     int64
	to              string
	began, lastLine time.Time
	quarter         int64 // the last one that was reported, counting from 1
}

// describe returns the progress of u or, once all is sent, the wait for the server's verification.
func (u *upload) describe(term.View) string {
	if u.sent >= u.total {
		return "staging: " + u.to + " checks and unpacks the archive"
	}

	text := "uploading to " + u.to + ", " + term.SizeOf(u.sent, u.total)
	if elapsed := time.Since(u.began); u.sent > 0 && elapsed >= time.Second {
		left := elapsed.Seconds() * float64(u.total-u.sent) / float64(u.sent)
		text += ", about " + leftSpan(time.Duration(left+1)*time.Second) + " left"
	}
	return text
}

// describeRun returns how far the run in s has come, and what it waits for.
func describeRun(v term.View, s *api.Status) string {
	text := ProgressSummary(v, s)
	if s.Waiting != nil {
		text += ": " + ServerText(v, s.Waiting.Message)
	}
	return text
}

// ProgressSummary returns the state of the run in s, its progress, and the members that have a turn.
func ProgressSummary(v term.View, s *api.Status) string {
	parts := []string{term.Clean(s.Status)}
	switch {
	case situation.Cancelling(s):
		parts[0] = "cancelling"
	case s.Paused != nil:
		parts[0] = "paused"
	case situation.HeldUp(s):
		parts[0] = "waiting for " + term.SpanText(v.Now.Sub(s.Waiting.Since))
	}

	if situation.Large(s) {
		return parts[0] + ", " + largeProgress(s)
	}
	if situation.Working(s) && !situation.Single(s) {
		parts = append(parts, progressText(s))
	}
	for _, m := range s.Members {
		if situation.InFlight(m.State) {
			parts = append(parts, term.Clean(m.ID)+" "+stateText(v, s, &m))
		}
	}
	return strings.Join(parts, ", ") + leftSuffix(s)
}

// describeOutage returns for how long no server has responded since the status last, and what that means.
func describeOutage(v term.View, last *api.Status, o Outage) string {
	silent := time.Since(o.Since)
	text := "without a response for " + term.SpanText(silent)
	member := silentMemberOf(last)
	stopTime := situation.StopTime(last)

	switch {
	case !o.Planned || o.NoDatabase:
		return "trying " + o.Targets + ", " + text
	case silent < situation.MinStartTime:
		return text + ": the server is restarting"
	case silent < situation.MinStartTime+stopTime:
		return text + ": the server may wait for its stop for up to " + term.SpanText(stopTime)
	case situation.Reversible(last, member) && member.PutBackAt != nil:
		return text + ": unless it recovers, it rolls back at " + v.Clock(*member.PutBackAt)
	}
	return text
}
