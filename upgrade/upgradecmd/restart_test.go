package upgradecmd

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

func TestRollingRestart(t *testing.T) {
	type object = map[string]any
	record := func(after string, fields object) change {
		r := object{"id": "s1", "status": "working", "total": 3, "ended_at": "@0s"}
		maps.Copy(r, fields)
		return change{After: after, Status: object{"rolling_restart": r, "stale": false}}
	}
	turn := object{"member": "m1", "state": "restarting", "since": "@0s", "confirm": time.Minute}
	var (
		working  = record("", object{"turn": turn})
		finished = record("9s", object{"status": "finished", "result": "restarted 3 of 3 members",
			"cut": object{"total": 1, "lines": []any{object{"member": "m2", "text": "1 job"}}}})
		cutJobs = record("9s", object{"status": "finished", "result": "restarted 3 of 3 members",
			"cut": object{"total": 1, "jobs": true, "lines": []any{object{"member": "m2", "text": "a backup"}}}})
		failed = record("9s", object{"status": "failed", "reason": "RestartFailed", "turn": turn,
			"result": "bad \x1b[2Jport", "do": "fix the port"})
		cancelled = record("9s", object{"status": "failed", "reason": "Cancelled", "result": "cancelled by joe"})
		stuck     = record("", object{"waiting": object{"reason": "QuorumAtRisk", "message": "needs m1",
			"since": "@-1m"}})
		unhealthy = change{Members: map[string]object{"m1": {"healthy": false}}}
		gone      = change{After: "1s", Down: []string{"m1"}}
		stale     = change{After: "1s", Status: object{"stale": true, "rolling_restart": nil}}
		inSeries  = record("", object{"id": "s0", "series": "s0", "turn": turn})
		next      = func(after, status string, named ...any) change {
			return record(after, object{"id": "s2", "series": "s0", "status": status, "named": named, "turn": turn})
		}
		hooked   = change{Status: object{"startable_hook": true}}
		handOver = change{Status: object{"hand_over": true}}
	)
	type changes = []change
	const watch, file = "restart --yes", "./provd-4.12.0.zip"
	const begin = watch + " --watch=false"
	for _, c := range []struct {
		name, script, args   string
		before, then         changes
		refuse               httpapi.Error
		code                 int
		wantText, not, sends string // separated by |
	}{
		{name: "unconfirmed", args: "restart m2", code: CodeUsage, wantText: "restart m2 --yes|stays down"},
		{name: "hand-over", args: begin, before: changes{handOver}, wantText: "old process",
			sends: "POST restart"},
		{name: "hook", args: begin, before: changes{hooked}, wantText: "flags and environment", not: "Startable",
			sends: "POST restart"},
		{name: "fails over", args: watch,
			then:     changes{record("1s", object{"turn": turn}), {After: "5s"}, gone, finished},
			wantText: "m1 has its turn|restarted 3 of 3|m2: 1 job", sends: "POST restart"},
		{name: "lost reply", args: watch, code: CodeUnknown, wantText: "may have succeeded", sends: "POST restart",
			refuse: httpapi.Error{Code: 503, Type: "Unavailable", Reason: "Unreachable", Messages: []string{"lost"}}},
		{name: "dies", script: "alone", args: watch, then: changes{gone}, code: CodeUnknown,
			wantText: "m1 is down|fix the cause", sends: "POST restart"},
		{name: "the observer dies", script: "alone", args: "status --watch", code: CodeUnknown, then: changes{gone},
			before: changes{record("", object{"turn": object{"member": "m2"}})}, wantText: "m1 stopped", not: "m2 is down"},
		{name: "stale", args: "status --watch", before: changes{working}, then: changes{stale, finished},
			wantText: "3 of 3"},
		{name: "stale for ever", args: "status --watch --timeout 2m", before: changes{working}, then: changes{stale},
			code: CodeUnknown, wantText: "m1 is down"},
		{name: "replaced", args: "status --watch", before: changes{working}, code: CodeUnknown, wantText: "replaced",
			then: changes{record("1s", object{"id": "s2", "status": "finished"})}},
		{name: "fails", args: "status --watch --progress none", before: changes{working}, then: changes{failed},
			code: CodeFailed, wantText: "Result: bad|fix the port"},
		{name: "stays down", args: "status --watch -o json", before: changes{working, unhealthy}, then: changes{failed},
			code: CodeNeedsHands, wantText: `"remedy":"fix the port"`},
		{name: "watched late", args: "status --watch", before: changes{failed, unhealthy}, code: CodeNeedsHands},
		{name: "cancel", script: "cluster-staged", args: "cancel", before: changes{working}, then: changes{cancelled},
			wantText: "cancelled by joe", sends: "DELETE restart"},
		{name: "start waits", script: "cluster-staged", args: "start", before: changes{working}, then: changes{finished},
			wantText: "for the rolling restart|3 of 3", sends: "POST run"},
		{name: "waits its turn", args: begin + " m1", before: changes{working}, then: changes{cutJobs}, sends: "POST restart"},
		{name: "cuts jobs", args: watch, then: changes{cutJobs}, code: CodeAlarm, wantText: "m2: a backup",
			sends: "POST restart"},
		{name: "waits in vain", args: watch, before: changes{working}, then: changes{failed}, code: CodeFailed, wantText: "changed nothing"},
		{name: "waits for a cancellation", args: watch, before: changes{working}, then: changes{cancelled}, code: CodeCancelled},
		{name: "waits for a late cancellation", args: watch, before: changes{working}, code: CodeCancelled,
			then: changes{record("9s", object{"status": "finished", "wish": "cancel"})}},
		{name: "waits for a rollback", args: watch, before: changes{inSeries}, code: CodeUnknown,
			then: changes{{After: "1s", Status: object{"rolling_restart": nil}}}},
		{name: "waits too long", args: watch + " --timeout 1m", before: changes{working}, code: CodeTimeout, wantText: "changed nothing"},
		{name: "the next one has failed", args: watch, before: changes{inSeries}, then: changes{next("1s", "failed", "m3")}, code: CodeFailed},
		{name: "joins the next one", args: watch, before: changes{inSeries}, then: changes{next("1s", "working"), next("9s", "finished")}},
		{name: "cannot tell when the next one began", args: begin, before: changes{inSeries, {Status: object{"stale": true}}},
			then: changes{next("1s", "working"), next("9s", "finished")}, sends: "POST restart"},
		{name: "followed", args: "status --watch", before: changes{inSeries}, then: changes{next("1s", "working")}, wantText: "has finished"},
		{name: "downgrade alone", args: watch + " --allow-downgrade", code: CodeUsage},
		{name: "start waits for a queued restart", script: "cluster-staged", args: "start", before: changes{working}, code: CodeFailed,
			then: changes{finished, next("1s", "failed")}},
		{name: "file", args: file, before: changes{working}, then: changes{failed}, code: CodeFailed},
		{name: "stage", args: "stage " + file, before: changes{working}, then: changes{cancelled}, code: CodeCancelled},
		{name: "retry", args: "retry", before: changes{working}, then: changes{failed}, code: CodeFailed},
		{name: "latest", args: "latest", before: changes{working}, then: changes{failed}, code: CodeFailed},
		{name: "unstage", args: "unstage", before: changes{working}, then: changes{failed}, code: CodeFailed},
		{name: "planned", script: "cluster-staged", args: "status --exit-code", before: changes{working, unhealthy},
			code: CodeWorking, wantText: "m1 has its turn|upgrade cancel", not: "not responding|upgrade start"},
		{name: "planned alone", script: "alone", args: "status --exit-code", before: changes{working, unhealthy},
			code: CodeWorking},
		{name: "stuck", args: "status --exit-code", before: changes{stuck, unhealthy}, code: CodeStalled, wantText: "needs m1"},
		{name: "down", script: "cluster-finished", args: "status --exit-code", before: changes{failed, unhealthy},
			code: CodeNeedsHands, wantText: "fix the port", not: "upgrade rollback"},
		{name: "not applied", args: "status --exit-code", before: changes{failed}, code: CodeFailed,
			wantText: "last rolling restart failed|fix the port|upgrade unstage"},
		{name: "not applied, watched late", args: "status --watch", before: changes{failed}, code: CodeFailed},
		{name: "cancelled", args: "status --exit-code", before: changes{cancelled}, wantText: "restart was cancelled"},
	} {
		for _, width := range []int{0, 200} {
			if width > 0 && strings.Contains(c.args, "json") {
				continue
			}
			t.Run(c.name, func(t *testing.T) {
				if strings.Contains(c.args, file) {
					makeArchive(t)
				}
				r := run(t, setup{script: cmp.Or(c.script, "cluster"), single: c.script == "alone", width: width,
					args: strings.Fields("upgrade " + c.args), change: func(s *script) {
						s.Before, s.AtOnce = c.before, c.then
						if c.refuse.Code != 0 {
							s.Refuse = map[string]httpapi.Error{"restart": c.refuse}
						}
					}})
				sent := slices.DeleteFunc(r.server.asked, func(q string) bool { return strings.HasPrefix(q, "GET") })
				sends := strings.ReplaceAll(strings.Join(sent, "|"), "/api/v3/system/upgrade/", "")
				has := func(part string) bool { return part != "" && strings.Contains(r.text(), part) }
				lacks := func(part string) bool { return !strings.Contains(r.text(), part) }
				if r.code != c.code || sends != c.sends || slices.ContainsFunc(strings.Split(c.wantText, "|"), lacks) ||
					slices.ContainsFunc(strings.Split(c.not+"|put-back|\x1b", "|"), has) {
					t.Errorf("exit code %d after %q; want %d after %q, with %q and without %q",
						r.code, sends, c.code, c.sends, c.wantText, c.not)
				}
				t.Log(r.text())
			})
		}
	}
}
