package screen

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// statusPlain returns the output of the status command for scripts, mostly as lines of key=value pairs.
func statusPlain(v term.View, s *api.Status, sit situation.Situation) []string {
	state := cmp.Or(s.Status, "none")
	head := "status=" + term.Clean(state) + "  product=" + Product(s)
	if run := s.Run; run != nil {
		head += "  run=" + term.Clean(run.ID) + "  from=" + term.Clean(run.From) + "  to=" + VersionText(run.To)
		if result := deref(run.Result); situation.Idle(*s) && result != "" {
			head += "  result=" + term.Clean(result)
		} else if !situation.Idle(*s) && !situation.CutOff(s) {
			head += fmt.Sprintf("  done=%d  skipped=%d  total=%d", s.Progress.Done, skippedCount(s), s.Progress.Total)
		}
		if situation.IsRollback(run) {
			head += "  kind=" + tracking.KindRollback
			if of := deref(run.RollbackOf); of != "" {
				head += "  rollback_of=" + term.Clean(of)
			}
		}
		if run.CommittedAt != nil {
			head += "  committed=" + term.Stamp(*run.CommittedAt)
		} else if situation.Allows(s, "commit") {
			head += "  committed=no"
		}
		if b := situation.PendingRollback(s); b != nil {
			head += "  goes_back=" + term.Clean(b.To)
		}
		if situation.Expired(s) && s.Status == string(tracking.Staged) {
			head += "  expired=" + term.Stamp(*run.Expires)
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
	members := s.Members
	more := []string(nil)
	log := s.Transcript.Lines
	if v.Brief {
		members, more = briefPlain(v, s)
		log = log[max(0, len(log)-plainLines):]
	}
	var cannot map[string]bool
	if s.Rollback != nil {
		cannot = SetOf(s.Rollback.Cannot)
	}
	for _, m := range members {
		if situation.Idle(*s) { // no member has a turn, or waits for one
			m.State = "-"
			m.Since = nil
			m.Until = nil
			m.Reason = nil
		}
		line := fmt.Sprintf("%s  %s  %s  %s", term.Clean(m.ID), term.Clean(m.Role), VersionOf(&m), term.Clean(m.State))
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
		if version := situation.Expected(s, &m); version != "" {
			line += "  expected_version=" + term.Clean(version)
		}
		if cannot[m.ID] {
			line += "  can_go_back=false"
		}
		if reason := situation.NotServing(s, &m); reason != "" && m.Healthy {
			line += "  not_serving=" + term.Clean(reason)
		}
		lines = append(lines, line)
	}
	lines = append(lines, more...)
	lines = append(lines, fmt.Sprintf("state=%s  severity=%s  serving=%d  members=%d  headline=%s", sit.State, sit.Severity,
		sit.Serving.Count, sit.Serving.Total, term.Quote(sit.Headline)))
	lines = append(lines, FindingLines(v, sit)...)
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
		l.Text = ServerText(v, l.Text)
		lines = append(lines, linePlain(l))
	}
	lines = append(lines, outputPlain(s)...)
	return slices.Concat(lines, canaryLines(v, s), dataPlain(v, s), feedPlain(v, s), stepsPlain(v, s, sit.Next))
}
