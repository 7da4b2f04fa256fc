package screen

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// bakeLines describes until when the new version is monitored after the upgrade: the bake time, during which it is
// rolled back automatically, or else its remaining observation. It returns nil if the version is not monitored.
func bakeLines(v term.View, s *api.Status) []string {
	endsLast := bakeThatEndsLast(s)
	if endsLast == nil {
		return observationLines(v, s)
	}

	text := term.Clean(endsLast.Version) + " is monitored until " + v.Clock(endsLast.Until)
	if endsLast.NoRollback {
		text += ", but cannot be rolled back automatically"
	} else {
		text += ", and rolled back if it keeps crashing or stays unhealthy"
	}
	if crashes := totalBakeCrashes(s); crashes > 0 {
		text += fmt.Sprintf("; crashes so far: %d", crashes)
	}
	return labelled(v, "Bake", text)
}

// bakeThatEndsLast returns the members' bake time with the latest end, or nil if none has an end.
func bakeThatEndsLast(s *api.Status) *api.StatusBake {
	var last *api.StatusBake
	for _, m := range s.Members {
		if m.Bake == nil || m.Bake.Until.IsZero() {
			continue
		}
		if last == nil || m.Bake.Until.After(last.Until) {
			last = m.Bake
		}
	}
	return last
}

// totalBakeCrashes counts the crashes of all members during their bake time.
func totalBakeCrashes(s *api.Status) int {
	crashes := 0
	for _, m := range s.Members {
		if m.Bake != nil {
			crashes += m.Bake.Crashes
		}
	}
	return crashes
}

// observationLines describes until when, and for which faults, the new binary is observed. It returns nil if it is not.
func observationLines(v term.View, s *api.Status) []string {
	observation := longestObservation(s)
	if observation == nil {
		return nil
	}

	faults := "crashes and worse service"
	if situation.IsRollback(s.Run) {
		faults = "crashes and total failure"
	}
	text := term.Clean(observation.Version) + " until " + v.Clock(observation.Until) + ", for " + faults
	return labelled(v, "Observed", text)
}

// longestObservation returns the observation of a new binary that ends last, with the crashes of all members. It
// returns nil if none has a known end.
func longestObservation(s *api.Status) *api.StatusBake {
	var all api.StatusBake
	for _, m := range s.Members {
		if o := m.Observation; o != nil {
			all.Crashes += o.Crashes
			if o.Until.After(all.Until) {
				all.Version = o.Version
				all.Until = o.Until
			}
		}
	}
	if all.Until.IsZero() {
		return nil
	}
	return &all
}

// bakePlain returns the key=value status lines, for scripts, about post-upgrade monitoring: each member's bake time,
// and the observation that ends last.
func bakePlain(v term.View, s *api.Status) []string {
	var lines []string
	for _, m := range s.Members {
		if m.Bake == nil {
			continue
		}
		line := fmt.Sprintf("bake=%s  on=%s  crashes=%d", term.Clean(m.Bake.Version), term.Clean(m.ID), m.Bake.Crashes)
		line += timePair("until", m.Bake.Until)
		if m.Bake.Alarm != "" {
			line += "  alarm=" + term.Quote(m.Bake.Alarm)
		}
		lines = append(lines, line)
	}

	if v.Brief && len(lines) > 1 {
		lines = []string{abridgedBakeLine(lines)}
	}

	if observation := longestObservation(s); observation != nil {
		line := fmt.Sprintf("observed=%s  crashes=%d", term.Clean(observation.Version), observation.Crashes)
		lines = append(lines, line+timePair("until", observation.Until))
	}
	return lines
}

// abridgedBakeLine returns the first of the members' lines that has an alarm, or else the very first, and counts the
// others.
func abridgedBakeLine(lines []string) string {
	hasAlarm := func(line string) bool { return strings.Contains(line, "  alarm=") }
	shown := max(0, slices.IndexFunc(lines, hasAlarm))
	return fmt.Sprintf("%s  more=%d", lines[shown], len(lines)-1)
}
