package screen

import (
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A Digest replaces the transcript when watching a large cluster. It passes the first failures on, and derives the
// progress from the status, because the record keeps too few lines for a client to see them all.
type Digest struct {
	troubles int // failure lines so far
	wave     int // the last wave reported
	part     int // the last progress reported, in tenths or quarters of the members
	cuts     int // lines about cut requests
}

const (
	maxTroubles      = 3
	maxReportedWaves = 10 // with more waves, progress is reported only in tenths of the members

	typeProgress = "progress" // type of the digest's progress lines, which the live display omits
)

// Line filters the event log of a large cluster's upgrade. It returns the line to print for l, and false if l is
// suppressed. Cluster-wide events pass. Of the members' events, only the first few failures and reports of work that a
// restart interrupted ("cut") pass, followed by a notice that more are hidden.
func (d *Digest) Line(v term.View, l tracking.Line) (tracking.Line, bool) {
	l.Text = ServerText(v, situation.WithoutFailureCount(l.Text))
	switch {
	case l.Type == "wave.started", l.Type == "member.done", l.Type == "member.joined", l.Type == "member.left", l.Type == "member.caught-up":
		return l, false
	case strings.HasPrefix(l.Type, "run."), strings.HasPrefix(l.Type, "fleet."), strings.HasPrefix(l.Type, "leader."),
		strings.HasPrefix(l.Type, "canary."):
		return l, true
	case l.Type == "member.cut":
		d.cuts++
		if d.cuts == maxTroubles+1 {
			l = tracking.Line{At: l.At, Type: "watching", Text: "further cut work is not shown; --all shows each"}
		}
		return l, d.cuts <= maxTroubles+1
	case !isFailure(l):
		return l, false
	}
	d.troubles++
	if d.troubles == maxTroubles+1 {
		l = tracking.Line{At: l.At, Type: "watching", Text: "further failures are only counted; --all shows each"}
	}
	return l, d.troubles <= maxTroubles+1
}

// Status returns a progress line for a large cluster's upgrade, and whether to print it. A line is due at each new
// batch of members (wave) and each completed quarter of the members. With no waves, or too many to report, it is due at
// each tenth.
func (d *Digest) Status(s *api.Status) (tracking.Line, bool) {
	if s.Status != string(tracking.Working) {
		return tracking.Line{}, false
	}
	l := tracking.Line{At: s.ObservedAt, Type: typeProgress, Text: progressSummary(s)}
	w := s.Waves
	byWave := w != nil && len(w.Sizes) <= maxReportedWaves
	parts := 10
	before := d.part
	if byWave {
		parts = 4
	}
	d.part = max(before, parts*(s.Progress.Done+s.Progress.Skipped)/max(s.Progress.Total, 1))
	if byWave && w.Current > d.wave && w.Current <= len(w.Sizes) {
		d.wave = w.Current
		l.Type = "wave"
		l.Text = fmt.Sprintf("%s: %s; %d done%s", waveText(w), humanize.Count(w.Sizes[w.Current-1], "member", "members"), s.Progress.Done,
			leftSuffix(s))
		return l, true
	}
	return l, d.part > before && d.part < parts
}

// progressSummary describes the progress of a large run on one line.
func progressSummary(s *api.Status) string {
	text := fmt.Sprintf("%s, %d in flight", progressText(s), len(situation.InFlightIDs(s)))
	if w := s.Waves; w != nil && w.Current > 0 {
		text += ", wave " + waveText(w)
	}
	return text + leftSuffix(s)
}
