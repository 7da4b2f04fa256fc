package httpapi

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

func TestReadOnlyCallersSeeNoMemberPathOrOutput(t *testing.T) {
	s := api.Status{Members: []api.StatusMember{{ID: "m1", ProgramPath: "/opt/provd/provd", Output: []string{"password=secret"}}}}
	if m := redactStatus(s).Members[0]; m.ProgramPath != "" || m.Output != nil || m.ID != "m1" {
		t.Errorf("who may only look is told %+v", m)
	}
	if m := s.Members[0]; m.ProgramPath == "" || m.Output == nil {
		t.Errorf("the status of those who may run upgrades was changed: %+v", m)
	}
}

// Pattern matching could not redact a path with spaces, or a database's address and user.
func TestReadOnlyCallersSeeNoErrorText(t *testing.T) {
	text, reason := "open /srv/pay roll/SECRET: connect to `user=SECRET host=db.SECRET`", "PutBack"
	wait := &tracking.Waiting{Reason: "ReadyHookNotReady", Member: "m1", Message: text, Do: text}
	files := []api.DataFile{{Path: text}}
	var log []tracking.Line
	for _, kind := range []string{"run.failed", "member.put-back", "member.note", "member.prepared", "member.unknown"} {
		log = append(log, tracking.Line{Type: kind, Text: text})
	}
	cut := &tracking.CutWork{Lines: []tracking.Line{{Type: "member.cut", Text: text}}}
	status := redactStatus(api.Status{Status: "failed", FinalState: &text, Waiting: wait, ProgramPath: text,
		Run: &api.StatusRun{Reason: &reason, Message: text, Cut: cut}, Transcript: api.StatusTranscript{Lines: log},
		Feed: &api.StatusFeed{Source: text, Problem: wait, Waiting: wait, Rollback: wait,
			Download: &api.FeedDownload{Failed: wait}},
		Members: []api.StatusMember{{ID: "m1", Message: &text, Behind: text, Silent: text, Bake: &api.StatusBake{Alarm: text},
			Data: &api.StatusData{Path: text, Outcome: "replaced", Text: text, Rest: text, Copies: files, Aside: files}}}})
	status.Situation = new(situation.Of(&status, time.Now()))
	failed, _ := redactRun(runstate.Run{Status: "failed", Reason: reason, FinalState: text, LastState: text, Log: log}).Profile()
	working, _ := redactRun(runstate.Run{Status: "working", Turns: []tracking.Turn{{Text: text, Waiting: wait}}}).Profile()
	h := &Handler{c: Config{Authorize: func(*http.Request, Right) error { return errors.New("read-only") }}}
	refused := func(err error) Error { return encodeError("system", "upgrade", h.errorFor(nil, err)) }
	for want, seen := range map[string]any{
		"the new binary is not ready": status,
		"was rolled back":             failed,
		"is not ready":                working,
		"PutBack": edited([]tracking.Ending{{Reason: reason, Text: text, Cut: cut,
			Data: tracking.DataOutcome{Text: text, Rest: text}}}, redactEnding),
		"its log":   refused(errors.New(text)),
		"no record": refused(&api.Refusal{Kind: api.Unavailable, Message: "no record", Err: errors.New("user=SECRET")}),
		"Not ready": refused(&api.Refusal{Kind: api.NotReady, Message: text, Remedy: text,
			Checks: []api.Check{{Title: "Not ready.", Seen: text, Fix: api.Fix{Text: text, Command: text}}}}),
	} {
		got, err := json.Marshal(seen)
		if err != nil || strings.Contains(string(got), "SECRET") || !strings.Contains(string(got), want) {
			t.Errorf("want %q and no secret (%v): %s", want, err, got)
		}
	}
}
