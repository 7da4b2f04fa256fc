package screen

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// maxSizes is how many sizes of waves are written out.
const maxSizes = 6

// sizesText writes the sizes of waves, and those that repeat once: "1, 50, 3 x 250, 198, 1".
func sizesText(sizes []int) string {
	var parts []string
	for len(sizes) > 0 {
		n, part := 1, strconv.Itoa(sizes[0])
		for n < len(sizes) && sizes[n] == sizes[0] {
			n++
		}
		if n > 2 {
			part = fmt.Sprintf("%d x %s", n, part)
		} else {
			n = 1
		}
		parts, sizes = append(parts, part), sizes[n:]
	}
	if len(parts) > maxSizes {
		parts = append(parts[:maxSizes-1], "...")
	}
	return strings.Join(parts, ", ")
}

// leftSpan writes an estimate no finer than it is.
func leftSpan(d time.Duration) string {
	if d < 5*time.Minute || d >= time.Hour {
		return term.SpanText(d)
	}
	return term.LimitText(d.Round(time.Minute))
}

// paceText says how many members go at a time.
func paceText(w *api.Waves) string {
	if w == nil || w.AtOnce <= 1 {
		return "one at a time"
	}
	return fmt.Sprintf("up to %d at a time", w.AtOnce)
}

// waveText is which wave a run is at: "4 of 7".
func waveText(w *api.Waves) string {
	return fmt.Sprintf("%d of %d", w.Current, max(w.Current, len(w.Sizes)))
}

// leftSuffix ends a line about the run of s with the time left, if that is known.
func leftSuffix(s api.Status) string {
	if left := situation.TimeLeft(s); left > 0 {
		return ", about " + leftSpan(left) + " left"
	}
	return ""
}

// paceUnknown reports whether AtOnce may be about what is left of a run that has ended, and not about its waves.
func paceUnknown(s api.Status) bool {
	return situation.Ended(s) && s.Waves.AtOnce <= 1 && slices.ContainsFunc(s.Waves.Sizes, func(n int) bool { return n > 1 })
}

// wavesText says what the waves are, and how far they have come.
func wavesText(w *api.Waves) string {
	text := "none"
	if w.Rollout.Waves != "" && len(w.Sizes) > 0 {
		if text = strconv.Itoa(len(w.Sizes)); w.Current > 0 {
			text = waveText(w)
		}
		text += " (" + sizesText(w.Sizes) + ")"
	}
	return text
}

// limitsText says what a run tolerates, of which so many members have failed; "" if it has no such limits.
func limitsText(w *api.Waves, failed int) string {
	var parts []string
	if w.Rollout.ByZone {
		parts = append(parts, "one zone at a time")
	}
	if w.Rollout.MaxDown != "" {
		parts = append(parts, "at most "+term.Clean(w.Rollout.MaxDown)+" down")
	}
	if n := w.Rollout.MaxFailures; n > 0 {
		text := humanize.Count(n, "failure", "failures") + " allowed"
		if failed > 0 {
			text += fmt.Sprintf(", %d so far", failed)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, ", ")
}

// notesText joins the notes about the waves.
func notesText(v term.View, w *api.Waves) string { return ServerText(v, strings.Join(w.Notes, "; ")) }

// wavesLines describe the waves of a run; none without a rollout.
func wavesLines(v term.View, s api.Status) []string {
	w := s.Waves
	if w == nil {
		return nil
	}
	text := wavesText(w)
	if !paceUnknown(s) {
		text += ", " + paceText(w)
	}
	lines := labelled(v, "Waves", text+leftSuffix(s))
	if limits := limitsText(w, len(failedIDs(s))); limits != "" {
		lines = append(lines, labelled(v, "Limits", limits)...)
	}
	if len(w.Notes) > 0 && !situation.Ended(s) {
		lines = append(lines, labelled(v, "Note", notesText(v, w))...)
	}
	return lines
}

// wavesPlain is wavesLines for scripts.
func wavesPlain(v term.View, s api.Status) []string {
	w := s.Waves
	if w == nil {
		return nil
	}
	atOnce, left := strconv.Itoa(w.AtOnce), term.PlainSpan(w.Left)
	if paceUnknown(s) {
		atOnce = "-"
	}
	if situation.HeldUp(s) {
		left = "-"
	}
	line := fmt.Sprintf("wave=%d  waves=%d  at_once=%s  left=%s  failed=%d  rollout=%s",
		w.Current, len(w.Sizes), atOnce, left, len(failedIDs(s)), term.Quote(rollout.Flags(w.Rollout)))
	if len(w.Notes) > 0 {
		line += "  note=" + term.Quote(notesText(v, w))
	}
	return []string{line}
}

// WithFlags ends a sentence about a run with the flags of its rollout; "" if it has none.
func WithFlags(r tracking.Rollout) string {
	if flags := rollout.Flags(r); flags != "" {
		return ", with " + flags
	}
	return ""
}

// skippedCount is how many members were skipped. Progress has those among them that have failed without ending the run.
func skippedCount(s api.Status) int { return max(0, s.Progress.Skipped-len(situation.Tolerated(s))) }

// failedIDs are all members whose turns have failed, also the one that has ended the run.
func failedIDs(s api.Status) (ids []string) {
	for _, m := range s.Members {
		if m.State == string(tracking.TurnFailed) {
			ids = append(ids, term.Clean(m.ID))
		}
	}
	for _, id := range Cleaned(situation.Tolerated(s)) { // it may have left the fleet since
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}
