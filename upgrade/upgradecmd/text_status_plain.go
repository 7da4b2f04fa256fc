package upgradecmd

import (
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// statusPlain is a status with one record a line.
func statusPlain(v term.View, s api.Status) []string {
	state := s.Status
	if state == "" {
		state = "none"
	}
	head := "status=" + term.Clean(state) + "  product=" + product(s)
	if run := s.Run; run != nil {
		head += "  run=" + term.Clean(run.ID) + "  from=" + term.Clean(run.From) + "  to=" + versionText(run.To)
		if result := deref(run.Result); idle(s) && result != "" {
			head += "  result=" + term.Clean(result)
		} else if !idle(s) {
			head += fmt.Sprintf("  done=%d  skipped=%d  total=%d", s.Progress.Done, skippedCount(s), s.Progress.Total)
		}
		if isRollback(run) {
			head += "  kind=" + kindRollback
			if of := deref(run.RollbackOf); of != "" {
				head += "  rollback_of=" + term.Clean(of)
			}
		}
		if run.CommittedAt != nil {
			head += "  committed=" + term.Stamp(*run.CommittedAt)
		} else if may(s, "commit") {
			head += "  committed=no"
		}
		if b := goesBack(s); b != nil {
			head += "  goes_back=" + term.Clean(b.To)
		}
		if x := expired(s); x != nil && s.Status == string(tracking.Staged) {
			head += "  expired=" + term.Stamp(*x)
		}
		if phase := deref(s.Phase); phase != "" {
			head += "  phase=" + term.Clean(phase)
		}
		if run.Reason != nil && *run.Reason != "" {
			head += "  reason=" + term.Clean(*run.Reason)
		}
	}
	if s.Rollback != nil && s.Rollback.To != "" {
		head += "  back_to=" + term.Clean(s.Rollback.To)
	}
	if s.Stale {
		head += "  stale=" + term.Stamp(s.ObservedAt)
	}
	lines := slices.Concat([]string{head}, wavesPlain(v, s), countsPlain(v, s))
	members, more, log := s.Members, []string(nil), s.Transcript.Lines
	if v.Brief {
		members, more = briefPlain(v, s)
		log = log[max(0, len(log)-plainLines):]
	}
	var cannot map[string]bool
	if s.Rollback != nil {
		cannot = setOf(s.Rollback.Cannot)
	}
	for _, m := range members {
		if idle(s) { // nobody has a turn, or waits for one
			m.State, m.Since, m.Until, m.Reason = "-", nil, nil, nil
		}
		line := fmt.Sprintf("%s  %s  %s  %s", term.Clean(m.ID), term.Clean(m.Role), versionOf(m), term.Clean(m.State))
		if m.Zone != "" {
			line += "  zone=" + term.Quote(m.Zone)
		}
		if m.Since != nil {
			line += "  since=" + term.Stamp(*m.Since)
		}
		if m.Until != nil {
			line += "  until=" + term.Stamp(*m.Until)
		}
		if r := deref(m.Reason); r != "" {
			line += "  reason=" + term.Clean(r)
		}
		if !m.Healthy {
			line += "  healthy=false"
			if m.Ill != nil {
				line += "  unhealthy_since=" + term.Stamp(*m.Ill)
			}
		}
		if !m.Healthy && m.Silent != "" {
			line += "  no_answer=" + term.Quote(m.Silent)
		}
		if m.OnTrial {
			line += "  on_trial=true"
		}
		if m.PutBackAt != nil {
			line += "  put_back_at=" + term.Stamp(*m.PutBackAt)
		}
		if m.Certificate != nil {
			line += "  certificate_until=" + term.Stamp(*m.Certificate)
		}
		if m.AtPath != "" {
			line += "  at_path=" + term.Clean(m.AtPath)
		}
		if version := expected(s, m); version != "" {
			line += "  expected_version=" + term.Clean(version)
		}
		if cannot[m.ID] {
			line += "  can_go_back=false"
		}
		lines = append(lines, line)
	}
	lines = append(lines, more...)
	for _, text := range firstOf(v, driftText(s)) {
		lines = append(lines, "warning "+text)
	}
	if run := s.Run; run != nil && run.Note.Reason != "" {
		lines = append(lines, "note by="+term.Quote(run.StartedBy)+" local_user="+term.Quote(run.Note.LocalUser)+
			" text="+term.Quote(run.Note.Reason))
	}
	if p := s.Paused; p != nil {
		lines = append(lines, "paused by="+term.Quote(p.By)+" since="+term.Stamp(p.Since))
	}
	if s.Waiting != nil {
		lines = append(lines, "waiting "+waitingPlain(v, s.Waiting))
	}
	for _, l := range log {
		l.Text = serverText(v, l.Text)
		lines = append(lines, linePlain(l))
	}
	lines = append(lines, outputPlain(s)...)
	return slices.Concat(lines, dataPlain(v, s), nextPlain(v, s))
}

// nextPlain are the commands that make sense now. The way back on the machine of a member
// that may hang comes first, as on the screen.
func nextPlain(v term.View, s api.Status) (lines []string) {
	hung := hanging(v, s)
	for _, h := range hung {
		lines = append(lines, "next  "+h.putBack+"  # on "+h.who+", if it hangs")
	}
	switch {
	case halted(s):
		lines = append(lines, "next  "+v.Hint("resume"))
	case migration(s) != "":
		version := term.Clean(migration(s))
		lines = append(lines, "next  "+v.Hint("FILE")+"  # a fixed release: no member serves since the NoWayBack of "+version,
			"next  "+v.Hint("cancel", "--"+unchangedFlag, version)+"  # if it has not changed the schema")
	case s.Status == string(tracking.Failed) && endCode(s) != CodeCancelled:
		for _, next := range nextCommands(v, s, down(s)) {
			lines = append(lines, "next  "+next[0])
		}
	case idle(s) && keptPhrase(s) != "" && len(down(s)) == 0:
		for _, verb := range []string{"commit", "rollback"} {
			if may(s, verb) {
				lines = append(lines, "next  "+v.Hint(settleWords(s, verb)...))
			}
		}
	case s.Paused != nil:
		lines = append(lines, "next  "+v.Hint("resume"))
	case s.Status == string(tracking.Staging), s.Status == string(tracking.Working):
		lines = append(lines, "next  "+v.Hint("status", "--watch"))
		if mayCancelBack(s) && len(hung) == 0 {
			lines = append(lines, "next  "+v.Hint("rollback", "--now"))
		}
	case s.Status == string(tracking.Finished), s.Status == string(tracking.Staged):
		who, _ := refusing(s)
		for _, verb := range s.Actions {
			switch {
			case verb == "start" && who != "", !may(s, verb):
			case verb == "start": // nobody keeps on record why a start was refused
				lines = append(lines, "next  "+v.Hint("check"), "next  "+v.Hint(verb))
			case verb == "unstage" && ended(s): // the next archive takes the place of this one by itself
			default:
				lines = append(lines, "next  "+v.Hint(settleWords(s, verb)...))
			}
		}
	}
	return lines
}
