package upgradecmd

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// loosenedRestrictions returns a phrase for each flag by which the policy next permits more than current.
func (s *session) loosenedRestrictions(current, next api.FeedPolicy) []string {
	var changes []string
	oldValues := restrictionsOf(current)
	newValues := restrictionsOf(next)
	for _, flag := range slices.Sorted(maps.Keys(oldValues)) {
		if !s.loosens(flag, oldValues[flag], newValues[flag]) {
			continue
		}

		old := term.Quote(oldValues[flag])
		hasNewValue := s.cmd.Flags().Changed(flag) && newValues[flag] != ""
		if hasNewValue {
			changes = append(changes, "changes --"+flag+" from "+old+" to "+term.Quote(newValues[flag]))
		} else {
			// The flag falls back to its default. For a boolean flag, omit the old value "true".
			changes = append(changes, strings.TrimSuffix("drops --"+flag+" "+old, ` "true"`))
		}
	}

	addsChannel := next.Channel != "" && next.Channel != "stable" && next.Channel != current.Channel
	if addsChannel {
		changes = append(changes, "adds --channel "+term.Quote(next.Channel))
	}
	if next.RetryRolledBack && !current.RetryRolledBack {
		changes = append(changes, "adds --"+retryFlag)
	}
	return changes
}

// restrictionsOf returns the settings of an automatic update policy by flag name, with the documented defaults for
// omitted ones. Two such maps are compared to warn if a new policy is less strict.
func restrictionsOf(policy api.FeedPolicy) map[string]string {
	minAge := policy.MinAge
	if minAge == 0 && policy.Mode != api.AutoDownload { // the mode download has no delay by default
		minAge = day
	}
	flags := map[string]string{
		"window":    policy.Window,
		"only":      cmp.Or(policy.Only, "minor"),
		"min-age":   screen.SpanText(minAge),
		"bake-time": screen.SpanText(cmp.Or(policy.BakeTime, limits.DefaultAutoBakeTime)),
	}
	if policy.Wariness != nil {
		flags["wariness"] = fmt.Sprint(*policy.Wariness)
	}

	addRolloutRestrictions(flags, rollout.Flags(policy.Rollout))
	return flags
}

// addRolloutRestrictions adds to flags the settings in a rollout's command line, such as "--waves 1,5 --fetch-by-wave".
func addRolloutRestrictions(flags map[string]string, commandLine string) {
	settings := strings.Split(" "+commandLine, " --")[1:] // drop the empty string before the first flag
	for _, setting := range settings {
		flag, value, _ := strings.Cut(setting, " ")
		if value == "" { // a boolean flag
			value = "true"
		}
		flags[flag] = value
	}
}

const day = 24 * time.Hour

// loosens reports whether changing a flag of the automatic update policy may permit something that the old value
// forbids, which deserves a warning.
func (s *session) loosens(flag, from, to string) bool {
	restriction := s.restrictionKind(flag)
	if restriction == 0 || from == "" || from == to {
		return false
	}

	// A percentage cannot be compared with a count.
	sameUnit := strings.HasSuffix(from, "%") == strings.HasSuffix(to, "%")
	if !sameUnit {
		return true
	}

	return !isAsStrict(restriction, magnitude(from), magnitude(to))
}

// isAsStrict reports whether a limit of the given kind permits no more after its change than before. Text without a
// magnitude is passed as NaN, which fails each comparison.
func isAsStrict(kind rollout.Restriction, before, after float64) bool {
	switch kind {
	case rollout.Ceiling: // an upper limit
		return after <= before
	case rollout.Floor: // a lower limit, which forbids nothing if it is 0
		return after >= before || before == 0
	}
	return false // an Exact flag may permit more after any change
}

// restrictionKind returns how flag restricts automatic updates, or 0 if it does not.
func (s *session) restrictionKind(flag string) rollout.Restriction {
	for _, option := range s.runFlags(s.cmd, new(rollout.Options)) {
		if option.Flag == flag {
			return option.Restricts
		}
	}

	switch flag {
	case "window":
		return rollout.Exact
	case "only":
		return rollout.Ceiling
	case "min-age", "wariness":
		return rollout.Floor
	}
	return 0
}

// magnitude converts a flag's value to a number, so that two values of the flag can be compared for strictness. It
// accepts numbers, percentages, durations, booleans and patch, minor or major, and returns NaN for other text.
func magnitude(text string) float64 {
	if n, err := strconv.ParseFloat(strings.TrimSuffix(text, "%"), 64); err == nil {
		return n
	}
	if d, ok := humanize.ParseSpan(text); ok {
		return d.Seconds()
	}
	if i := slices.Index([]string{"false", "true", "patch", "minor", "major"}, text); i >= 0 {
		return float64(i)
	}
	return math.NaN()
}
