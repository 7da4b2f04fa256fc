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
		c.Seen, c.Fix.Text = situation.WithoutPaths(c.Seen), situation.WithoutPaths(c.Fix.Text)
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
	private := internal || len(refusal.Checks) > 0 || refusal.Kind == api.Unavailable || refusal.Kind == api.NoSpace ||
		errors.As(refusal.Err, new(*fs.PathError)) || situation.WithoutPaths(refusal.Error()+" "+refusal.Remedy) != refusal.Error()+" "+refusal.Remedy
	if !private || h.mayRun(r) {
		return err
	} else if internal {
		return errors.New("the server failed; its log has the details")
	}
	brief := *refusal
	brief.Err, brief.Checks = nil, edited(refusal.Checks, redactCheck)
	brief.Message, brief.Remedy = situation.WithoutPaths(refusal.Message), situation.WithoutPaths(refusal.Remedy)
	if errno := syscall.Errno(0); errors.As(refusal.Err, &errno) {
		brief.Err = errno
	}
	if len(refusal.Checks) > 0 {
		brief.Message, brief.Remedy = summary(refusal.Member, reasons.PrerequisiteFailed), brief.Checks[0].Fix.Text
	} else if refusal.Kind == api.NoSpace {
		brief.Message = summary(refusal.Member, reasons.NoSpace)
		brief.Remedy = redactedNotice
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
	switch kind, event, _ := strings.Cut(l.Type, "."); {
	case kind == "run" && event != "failed", kind == "wave", kind == "fleet", kind == "leader", kind == "canary":
	case slices.Contains([]string{"granted", "restarting", "rejoining", "accepted", "done", "joined", "left", "revoked",
		"forgotten", "caught-up", "received", "verified"}, event):
	default:
		l.Text = strings.ReplaceAll(event, "-", " ")
	}
}

// redactStatus returns a copy of s without paths, addresses and error texts, for callers without RightRun.
func redactStatus(s api.Status) api.Status {
	text := func(of *string) string { return *cmp.Or(of, new(string)) }
	s.ProgramPath, s.Dir, s.Feed, s.Waiting = "", "", redactFeed(s.Feed), redactWaiting(s.Waiting)
	s.Transcript.Lines = edited(s.Transcript.Lines, redactLine)
	if s.Analysis != nil {
		a := *s.Analysis
		s.Analysis = &a
		a.Route = ""
	}
	if s.Run != nil {
		run := *s.Run
		s.Run, run.Cut = &run, redactCutWork(run.Cut)
	}
	if s.RollingRestart != nil {
		r := *s.RollingRestart
		t := *cmp.Or(r.Turn, &tracking.Turn{})
		t.Addr, t.Text, t.Waiting = "", summary("", t.Reason), redactWaiting(t.Waiting)
		if r.Turn != nil {
			r.Turn = &t
		}
		r.Result, r.Do = cmp.Or(summary(t.Member, r.Reason), r.Result), "" // a cancellation may quote an error too
		s.RollingRestart, r.Note, r.Waiting, r.Cut = &r, tracking.Note{}, redactWaiting(r.Waiting), redactCutWork(r.Cut)
	}
	if run := s.Run; run != nil && s.FinalState != nil {
		final := redactFinalState(*s.FinalState, text(run.Result), text(run.FailedMember), text(run.Reason))
		s.FinalState = &final
		if run.Message != "" {
			run.Message = summary(text(run.FailedMember), text(run.Reason))
		}
	}
	s.Alarms = edited(s.Alarms, func(a *api.Alarm) {
		if a.Source == situation.AlarmBake {
			a.Text = redactedNotice
		}
	})
	s.Members = edited(s.Members, func(m *api.StatusMember) {
		m.ProgramPath = ""
		m.Output = nil
		m.Silent = ""
		message := summary("", text(m.Reason))
		if m.Message != nil && !situation.QuotesNoError(text(m.Reason)) {
			m.Message = &message
		}
		if m.Behind != "" {
			m.Behind = redactedNotice
		}
		if b := m.Bake; b != nil && b.Alarm != "" {
			m.Bake = &api.StatusBake{Version: b.Version, Until: b.Until, Crashes: b.Crashes, Alarm: redactedNotice}
		}
		if d, hide := m.Data, func(f *api.DataFile) { f.Path = "" }; d != nil {
			m.Data = &api.StatusData{Outcome: d.Outcome, Text: d.Outcome, Copies: edited(d.Copies, hide),
				Aside: edited(d.Aside, hide), Replicated: d.Replicated, PreviousUnchecked: d.PreviousUnchecked}
		}
	})
	return s
}

// redactFeed returns a copy of the release feed's status f for read-only callers, without its address and error texts.
func redactFeed(f *api.StatusFeed) *api.StatusFeed {
	if f == nil {
		return nil
	}
	shown := *f
	shown.Source, shown.Problem, shown.Waiting = "", redactWaiting(f.Problem), redactWaiting(f.Waiting)
	if f.Download != nil {
		d := *f.Download
		d.Failed, shown.Download = redactWaiting(d.Failed), &d
	}
	return &shown
}

// redactRun returns a copy of the upgrade state r for read-only callers. It removes error texts only from the fields
// that r.Profile, the status format for Digital Rebar Provision's clients, exposes.
func redactRun(r tracking.Run) tracking.Run {
	end, _ := r.Ending()
	r.FinalState = redactFinalState(r.FinalState, end.Result, r.FailedMember, r.Reason)
	r.Waiting, r.Log = redactWaiting(r.Waiting), edited(r.Log, redactLine)
	if r.LastState != "" && r.Status != tracking.Finished {
		r.LastState = cmp.Or(summary("", r.Reason), string(r.Status))
	}
	r.Turns = edited(r.Turns, func(t *tracking.Turn) { t.Text, t.Waiting = summary("", t.Reason), redactWaiting(t.Waiting) })
	return r
}

// redactEnding removes paths and error texts from a history entry.
func redactEnding(e *tracking.Ending) {
	e.Text, e.Cut = redactFinalState(e.Text, e.Result, e.FailedMember, e.Reason), redactCutWork(e.Cut)
	e.Data = tracking.DataOutcome{Run: e.Data.Run, Member: e.Data.Member, Outcome: e.Data.Outcome}
}

// redactCutWork returns a copy of c, the report of application work that restarts interrupted, without the log texts
// that read-only callers must not see.
func redactCutWork(c *tracking.CutWork) *tracking.CutWork {
	if c == nil {
		return nil
	}
	return &tracking.CutWork{Run: c.Run, Total: c.Total, Lines: edited(c.Lines, redactLine)}
}
