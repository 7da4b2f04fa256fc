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
	lines := slices.Concat([]string{headPlain(s)}, wavesPlain(v, s), countsPlain(v, s), membersPlain(v, s))
	lines = append(lines, fmt.Sprintf("state=%s  severity=%s  serving=%d  members=%d  headline=%s",
		sit.State, sit.Severity, sit.Serving.Count, sit.Serving.Total, term.Quote(sit.Headline)))
	lines = append(lines, FindingLines(v, sit)...)

	if run := s.Run; run != nil && run.Note.Reason != "" {
		lines = append(lines, "note by="+term.Quote(run.StartedBy)+" local_user="+term.Quote(run.Note.LocalUser)+
			" text="+term.Quote(run.Note.Reason))
	}
	if s.Paused != nil {
		lines = append(lines, "paused by="+term.Quote(s.Paused.By)+" since="+term.Stamp(s.Paused.Since))
	}
	if s.Waiting != nil {
		lines = append(lines, "waiting "+waitingPlain(v, s.Waiting))
	}

	transcript := s.Transcript.Lines
	if v.Brief {
		transcript = transcript[max(0, len(transcript)-plainLines):]
	}
	for _, line := range transcript {
		line.Text = ServerText(v, line.Text)
		lines = append(lines, linePlain(line))
	}

	return slices.Concat(lines, outputPlain(s), canaryLines(v, s), dataPlain(v, s),
		bakePlain(v, s), feedPlain(s.Feed), stepsPlain(v, s, sit.Next))
}

// headPlain returns the first line of the status for scripts.
func headPlain(s *api.Status) string {
	line := "status=" + term.Clean(cmp.Or(s.Status, "none")) + "  product=" + Product(s)
	if s.Run != nil {
		line += runPlain(s)
	}
	if s.Rollback != nil && s.Rollback.To != "" {
		line += "  back_to=" + term.Clean(s.Rollback.To)
	}
	if s.RolledBack != "" {
		line += "  rolled_back=" + term.Clean(s.RolledBack)
	}
	if s.Stale {
		line += "  stale=" + term.Stamp(s.ObservedAt)
	}
	return line
}

// runPlain returns the key=value pairs that describe the run of s, each after a gap.
func runPlain(s *api.Status) string {
	run := s.Run
	pairs := "  run=" + term.Clean(run.ID) + "  from=" + term.Clean(run.From) + "  to=" + VersionText(run.To)

	if situation.Idle(*s) {
		if result := deref(run.Result); result != "" {
			pairs += "  result=" + term.Clean(result)
		}
	} else if !situation.CutOff(s) { // the responding member can reach the run's record, and so knows the progress
		pairs += fmt.Sprintf("  done=%d  skipped=%d  total=%d", s.Progress.Done, skippedCount(s), s.Progress.Total)
	}

	if situation.IsRollback(run) {
		pairs += "  kind=" + tracking.KindRollback
		if original := deref(run.RollbackOf); original != "" {
			pairs += "  rollback_of=" + term.Clean(original)
		}
	}

	if run.CommittedAt != nil {
		pairs += "  committed=" + term.Stamp(*run.CommittedAt)
	} else if situation.Allows(s, "commit") {
		pairs += "  committed=no"
	}

	if rollback := situation.PendingRollback(s); rollback != nil {
		pairs += "  goes_back=" + term.Clean(rollback.To)
	}
	if situation.Expired(s) && s.Status == string(tracking.Staged) {
		pairs += "  expired=" + term.Stamp(*run.Expires)
	}
	if phase := deref(s.Phase); phase != "" {
		pairs += "  phase=" + term.Clean(phase)
	}
	if reason := deref(run.Reason); reason != "" {
		pairs += "  reason=" + term.Clean(reason)
	}
	return pairs
}

// membersPlain returns a line for each member. Abridged output has a few, and a line that counts the others.
func membersPlain(v term.View, s *api.Status) []string {
	members := s.Members
	var omitted []string
	if v.Brief {
		members, omitted = briefPlain(s)
	}

	var cannotRollBack map[string]bool
	if s.Rollback != nil {
		cannotRollBack = SetOf(s.Rollback.Cannot)
	}

	var lines []string
	for _, m := range members {
		lines = append(lines, memberPlain(s, m, cannotRollBack[m.ID]))
	}
	return append(lines, omitted...)
}

// memberPlain returns the line for m: four fixed columns, and the key=value pairs that apply.
func memberPlain(s *api.Status, m api.StatusMember, cannotRollBack bool) string {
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
	if reason := deref(m.Reason); reason != "" {
		line += "  reason=" + term.Clean(reason)
	}

	if !m.Healthy {
		line += "  healthy=false"
		if m.Ill != nil {
			line += "  unhealthy_since=" + term.Stamp(*m.Ill)
		}
		if m.Silent != "" {
			line += "  no_answer=" + term.Quote(m.Silent)
		}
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
	if m.Expected != "" {
		line += "  expected_version=" + term.Clean(m.Expected)
	}
	if cannotRollBack {
		line += "  can_go_back=false"
	}

	// Only a healthy member needs a reason for not serving. An unhealthy one already has healthy=false.
	if m.NotServing != "" && m.Healthy {
		line += "  not_serving=" + term.Clean(m.NotServing)
	}
	return line
}
