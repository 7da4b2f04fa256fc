package httpapi

import (
	"cmp"
	"errors"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"syscall"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// This file redacts responses for callers without RightRun. They may learn what is wrong, but see no path, address or
// error text of the server. Any message may quote an error, so they get the summary of its reason code instead.
// Problems with an archive are not secret.

const redactedNotice = "The details require the permission to run upgrades."

// mayRun reports whether the caller of r has permission to run upgrades.
func (h *Handler) mayRun(r *http.Request) bool { return h.c.Authorize(r, RightRun) == nil }

// checksFor returns the checks, redacted unless the caller of r has RightRun.
func (h *Handler) checksFor(r *http.Request, all []api.Check) []api.Check {
	if len(all) == 0 || h.mayRun(r) {
		return all
	}
	return edited(all, redactCheck)
}

// edited returns a copy of all in which edit has changed each element.
func edited[T any](all []T, edit func(*T)) []T {
	all = slices.Clone(all)
	for i := range all {
		edit(&all[i])
	}
	return all
}

// redactCheck prepares the check result c for a read-only caller. It removes paths and commands, and the findings too
// if they could describe the machine.
func redactCheck(c *api.Check) {
	c.Title = situation.WithoutPaths(c.Title)
	c.Fix.Command = ""

	switch c.ID {
	case api.CheckSignature, api.CheckCounter, api.CheckExpiry, api.CheckContents, api.CheckOlder, api.CheckServing,
		api.CheckDistinct, api.CheckSkipped, api.CheckGate, "archive-platform":
		c.Seen = situation.WithoutPaths(c.Seen)
		c.Fix.Text = situation.WithoutPaths(c.Fix.Text)
	default:
		c.Seen = ""
		if c.Result == api.Fail || c.Fix.Text != "" {
			c.Fix.Text = redactedNotice
		}
	}
}

// errorFor returns err as the caller of r may see it: without paths and internal details, unless it has RightRun.
func (h *Handler) errorFor(r *http.Request, err error) error {
	refusal := refusalOf(err)
	internal := refusal == nil || !knownKind(refusal.Kind)
	private := internal || revealsServer(refusal)
	if !private || h.mayRun(r) {
		return err
	}

	if internal {
		return errors.New("the server failed; its log has the details")
	}
	return redactRefusal(refusal)
}

// revealsServer reports whether refusal may contain a path or another detail of the server.
func revealsServer(refusal *api.Refusal) bool {
	if len(refusal.Checks) > 0 {
		return true
	}
	if refusal.Kind == api.Unavailable || refusal.Kind == api.NoSpace {
		return true
	}
	if errors.As(refusal.Err, new(*fs.PathError)) {
		return true
	}

	text := refusal.Error() + " " + refusal.Remedy
	return situation.WithoutPaths(text) != text
}

// redactRefusal returns a copy of refusal for read-only callers.
func redactRefusal(refusal *api.Refusal) *api.Refusal {
	brief := *refusal
	brief.Checks = edited(refusal.Checks, redactCheck)

	// Of the cause, keep only the error number, which names no path.
	brief.Err = nil
	if errno, ok := errors.AsType[syscall.Errno](refusal.Err); ok {
		brief.Err = errno
	}

	switch {
	case len(refusal.Checks) > 0:
		// The texts may quote what the checks have found. The remedy comes from a check that is already redacted.
		brief.Message = summary(refusal.Member, reasons.PrerequisiteFailed)
		brief.Remedy = brief.Checks[0].Fix.Text
	case refusal.Kind == api.NoSpace:
		// The texts may describe the server's disk.
		brief.Message = summary(refusal.Member, reasons.NoSpace)
		brief.Remedy = redactedNotice
	default:
		// Any other refusal keeps its texts, without the paths.
		brief.Message = situation.WithoutPaths(refusal.Message)
		brief.Remedy = situation.WithoutPaths(refusal.Remedy)
	}
	return &brief
}

// summary returns the generic description of a reason code, prefixed with member if that is not empty. Read-only
// callers get it instead of the real message, which may reveal details of the server.
func summary(member, reason string) string {
	if reason == "" {
		return ""
	}
	return strings.TrimPrefix(member+": ", ": ") + situation.ReasonOf(reason).Summary
}

// redactFinalState returns text, the outcome of an upgrade or rollback, as read-only callers may see it: without paths.
// The text of a failure may quote an error, so it is replaced by a generic description of the reason code.
func redactFinalState(text, result, member, reason string) string {
	if reason == "" || reason == reasons.Cancelled {
		return situation.WithoutPaths(text)
	}
	return cmp.Or(result, tracking.EndFailed) + ": " + summary(member, reason)
}

// redactWaiting returns w, which explains why an upgrade is waiting, as read-only callers may see it. If its message
// could quote an internal error, the result is a copy with a generic message.
func redactWaiting(w *tracking.Waiting) *tracking.Waiting {
	if w == nil || situation.QuotesNoError(w.Reason) {
		return w
	}
	brief := *w
	brief.Message = summary(w.Member, w.Reason)
	brief.Do = redactedNotice
	return &brief
}

// redactLine hides internal errors in a line of an upgrade's event log from read-only callers. It replaces the text
// with the event's name, unless that type of line never quotes an error.
func redactLine(l *tracking.Line) {
	kind, event, _ := strings.Cut(l.Type, ".")
	if mayQuoteError(kind, event) {
		l.Text = strings.ReplaceAll(event, "-", " ")
	}
}

// mayQuoteError reports whether a line of the event log with the type kind.event may quote an error.
func mayQuoteError(kind, event string) bool {
	switch event {
	case "granted", "restarting", "rejoining", "accepted", "done", "joined", "left", "revoked", "forgotten",
		"caught-up", "received", "verified":
		return false
	}

	switch kind {
	case "wave", "fleet", "leader", "canary":
		return false
	case "run":
		return event == "failed"
	}
	return true
}

// redactStatus returns a copy of s without paths, addresses and error texts, for callers without RightRun.
func redactStatus(s api.Status) api.Status {
	s.ProgramPath = ""
	s.Dir = ""
	s.Feed = redactFeed(s.Feed)
	s.Waiting = redactWaiting(s.Waiting)
	s.Transcript.Lines = edited(s.Transcript.Lines, redactLine)
	s.RollingRestart = redactRestart(s.RollingRestart)
	s.Members = edited(s.Members, redactMember)
	s.Alarms = edited(s.Alarms, func(alarm *api.Alarm) {
		if alarm.Source == situation.AlarmBake { // the text of a failure in the bake time may quote an error
			alarm.Text = redactedNotice
		}
	})

	// s is a shallow copy, so the run is copied before it is changed.
	if s.Run != nil {
		run := *s.Run
		run.Cut = redactCutWork(run.Cut)
		s.Run = &run
		if s.FinalState != nil {
			redactEndOfRun(&s)
		}
	}
	return s
}

// redactEndOfRun replaces the final state and the message of the ended run in s, which may quote errors. It modifies
// s.Run, which must be a copy.
func redactEndOfRun(s *api.Status) {
	member := orEmpty(s.Run.FailedMember)
	reason := orEmpty(s.Run.Reason)
	final := redactFinalState(*s.FinalState, orEmpty(s.Run.Result), member, reason)
	s.FinalState = &final
	if s.Run.Message != "" {
		s.Run.Message = summary(member, reason)
	}
}

// orEmpty returns the string that text points to, or "" if text is nil.
func orEmpty(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

// redactRestart returns a copy of a rolling restart for read-only callers, without its note, addresses and error texts.
func redactRestart(restart *tracking.Restart) *tracking.Restart {
	if restart == nil {
		return nil
	}
	shown := *restart
	shown.Do = ""
	shown.Note = tracking.Note{}
	shown.Waiting = redactWaiting(restart.Waiting)
	shown.Cut = redactCutWork(restart.Cut)

	member := ""
	if restart.Turn != nil {
		turn := *restart.Turn
		turn.Addr = ""
		redactTurn(&turn)
		shown.Turn = &turn
		member = turn.Member
	}

	// A result with a reason may quote an error, even if the restart was only cancelled. The reason's summary replaces
	// it. Without a reason, the summary is empty and the result stays.
	if brief := summary(member, restart.Reason); brief != "" {
		shown.Result = brief
	}
	return &shown
}

// redactTurn removes error texts from a member's turn.
func redactTurn(turn *tracking.Turn) {
	turn.Text = summary("", turn.Reason)
	turn.Waiting = redactWaiting(turn.Waiting)
}

// redactMember removes paths, output and error texts from a member's status.
func redactMember(m *api.StatusMember) {
	m.ProgramPath = ""
	m.Output = nil
	m.Silent = ""
	if m.Behind != "" {
		m.Behind = redactedNotice
	}

	// A message that may quote an error is replaced by the summary of its reason.
	reason := orEmpty(m.Reason)
	if m.Message != nil && !situation.QuotesNoError(reason) {
		message := summary("", reason)
		m.Message = &message
	}

	if bake := m.Bake; bake != nil && bake.Alarm != "" {
		m.Bake = &api.StatusBake{Version: bake.Version, Until: bake.Until, Crashes: bake.Crashes, Alarm: redactedNotice}
	}

	if data := m.Data; data != nil {
		hidePath := func(file *api.DataFile) { file.Path = "" }
		m.Data = &api.StatusData{
			Outcome:    data.Outcome,
			Text:       data.Outcome, // the bare outcome replaces its description
			Copies:     edited(data.Copies, hidePath),
			Aside:      edited(data.Aside, hidePath),
			Replicated: data.Replicated,
		}
	}
}

// redactFeed returns a copy of the release feed's status f for read-only callers, without its address and error texts.
func redactFeed(f *api.StatusFeed) *api.StatusFeed {
	if f == nil {
		return nil
	}

	shown := *f
	shown.Source = ""
	shown.Problem = redactWaiting(f.Problem)
	shown.Waiting = redactWaiting(f.Waiting)
	shown.Rollback = redactWaiting(f.Rollback)
	if f.Download != nil {
		download := *f.Download
		download.Failed = redactWaiting(download.Failed)
		shown.Download = &download
	}
	return &shown
}

// redactRun returns a copy of the upgrade state r for read-only callers. It removes error texts only from the fields
// that r.Profile, the status format for Digital Rebar Provision's clients, exposes.
func redactRun(r runstate.Run) runstate.Run {
	end, _ := r.Ending()
	r.FinalState = redactFinalState(r.FinalState, end.Result, r.FailedMember, r.Reason)
	r.Waiting = redactWaiting(r.Waiting)
	r.Log = edited(r.Log, redactLine)
	if r.LastState != "" && r.Status != tracking.Finished {
		r.LastState = cmp.Or(summary("", r.Reason), string(r.Status))
	}
	r.Turns = edited(r.Turns, redactTurn)
	return r
}

// redactEnding removes paths and error texts from a history entry.
func redactEnding(e *tracking.Ending) {
	e.Text = redactFinalState(e.Text, e.Result, e.FailedMember, e.Reason)
	e.Cut = redactCutWork(e.Cut)
	e.Data = tracking.DataOutcome{Run: e.Data.Run, Member: e.Data.Member, Outcome: e.Data.Outcome,
		SetAside: e.Data.SetAside}
}

// redactCutWork returns a copy of c, the report of application work that restarts interrupted, without the log texts
// that read-only callers must not see.
func redactCutWork(c *tracking.CutWork) *tracking.CutWork {
	if c == nil {
		return nil
	}
	return &tracking.CutWork{Run: c.Run, Total: c.Total, Jobs: c.Jobs, Lines: edited(c.Lines, redactLine)}
}
