package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// judge fails the scenario if there was a problem.
func (f *fleet) judge() {
	f.t.Helper()
	f.mu.Lock()
	problems := slices.Clone(f.problems)
	f.mu.Unlock()
	if len(problems) > 0 {
		f.t.Fatalf("%s\n\n%s", strings.Join(problems, "\n"), f.story())
	}
}

// judgeExits checks that each member that went down had permission, left enough others up, and was not the leader.
func (f *fleet) judgeExits() {
	e := f.monitor
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, x := range e.exits {
		permit := f.permitted(x)
		if permit.IsZero() {
			f.problem("%s left at %s, and no line of the record permits that", x.member, x.at.Format("05.000"))
		}
		// The coordinator cannot have known of a fault injected just before it permitted the restart.
		if f.d.size == 1 || x.lastFault.After(permit.Add(-unseen)) {
			continue
		}
		if x.others <= f.d.size/2 {
			f.problem("%s left when only %d others were up", x.member, x.others)
		}
		if how := e.ledUntil(x); how != "" {
			f.problem("%s left while it led: %s", x.member, how)
		}
	}
}

// unseen is how long members may take to notice that one is down: a second of timeout, a second of caching, and a
// margin.
const unseen = 3 * time.Second

// permitted returns when, in this scenario, the record permitted the member's restart.
func (f *fleet) permitted(x exit) time.Time {
	f.record.mu.Lock()
	defer f.record.mu.Unlock()
	at := f.began
	for _, lines := range f.record.lines {
		for _, l := range lines {
			if l.Type == "member.restarting" && l.Member == x.member && l.At.Before(x.at) && l.At.After(at) {
				at = l.At
			}
		}
	}
	if at == f.began {
		return time.Time{}
	}
	return at
}

// ledUntil returns evidence that the member was the leader when it went down: its last report claimed so, and the next
// leader still denied leading after the exit.
func (e *monitor) ledUntil(x exit) string {
	var last sighting
	for _, s := range e.sightings {
		if s.member == x.member && s.got.Before(x.last) {
			last = s
		}
	}
	if last.Role != "Leader" {
		return ""
	}
	waited := map[string]sighting{} // members that were not the leader after the exit
	for _, s := range e.sightings {
		switch {
		case s.member == x.member || s.Term < last.Term:
		case s.Role == "Leader" && s.Term > last.Term && s.sent.Before(x.at):
			return ""
		case s.Role == "Leader" && s.Term > last.Term:
			if w, ok := waited[s.member]; ok {
				return fmt.Sprintf("it led term %d and was gone at %s; %s did not lead at %s, and did at %s",
					last.Term, x.at.Format("05.000"), s.member, w.sent.Format("05.000"), s.got.Format("05.000"))
			}
			return ""
		case s.sent.After(x.at):
			waited[s.member] = s
		}
	}
	return ""
}

// judgeExecs checks that no member switched its binary after the run was over.
func (f *fleet) judgeExecs() {
	e := f.monitor
	e.mu.Lock()
	defer e.mu.Unlock()
	f.record.mu.Lock()
	defer f.record.mu.Unlock()
	for run, at := range f.record.overAt {
		for _, x := range e.execs {
			if x.last.After(at) && x.at.Before(at.Add(time.Minute)) && !f.begunAfter(run, x.last) {
				f.problem("%s started %s at %s, after the run was over", x.member, f.versionOf(x.binary), x.at.Format("05.000"))
			}
		}
	}
}

// begunAfter reports whether another run began between the end of run and to. It uses the transcripts, because an end
// may only be observed after the next start. The caller holds the record's lock.
func (f *fleet) begunAfter(run string, to time.Time) bool {
	var over time.Time
	for _, l := range f.record.lines[run] {
		if l.At.After(over) {
			over = l.At
		}
	}
	for id, lines := range f.record.lines {
		for _, l := range lines {
			if id != run && l.Type == "run.started" && !l.At.Before(over) && l.At.Before(to) {
				return true
			}
		}
	}
	return false
}
