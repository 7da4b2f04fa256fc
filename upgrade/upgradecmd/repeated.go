package upgradecmd

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A trackedValue records every value of a single-valued flag, of which pflag keeps only the last.
type trackedValue struct {
	pflag.Value
	given []string
}

// Set sets the flag and remembers each value, so that a flag that is given twice can be reported.
func (v *trackedValue) Set(text string) error {
	err := v.Value.Set(text)
	if err == nil {
		v.given = append(v.given, v.String())
	}
	return err
}

// trackValues makes the single-valued flags of cmd and its subcommands remember every value that they are given, so
// that checkRepeated can report conflicting repetitions.
func trackValues(cmd *cobra.Command) {
	track := func(f *pflag.Flag) {
		if _, repeatable := f.Value.(pflag.SliceValue); !repeatable {
			f.Value = &trackedValue{Value: f.Value}
		}
		if f.DefValue == "0s" { // pflag would show it in the help of a wrapped value
			f.DefValue = "0"
		}
	}
	cmd.Flags().VisitAll(track)
	cmd.PersistentFlags().VisitAll(track)
	for _, sub := range cmd.Commands() {
		trackValues(sub)
	}
}

// forgetValues discards the recorded values of the flags of cmd, because the application may execute it again.
func forgetValues(cmd *cobra.Command) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if v, ok := f.Value.(*trackedValue); ok {
			v.given = nil
		}
	})
}

// checkRepeated reports single-valued flags that were given different values.
func (s *session) checkRepeated() (err error) {
	defer forgetValues(s.cmd)
	s.cmd.Flags().Visit(func(f *pflag.Flag) {
		value, tracked := f.Value.(*trackedValue)
		if !tracked {
			return
		}
		last := value.String()
		dropped := slices.DeleteFunc(value.given, func(text string) bool { return text == last })
		if len(dropped) == 0 {
			return
		}

		// Fail for the flags that read like a list. Otherwise only warn, because wrapper scripts rely on the last
		// value taking precedence.
		twice := "--" + f.Name + " is given more than once"
		switch {
		case f.Name == "waves":
			err = usagef("%s: write the sizes with commas, as in --waves 1,5%%,25%%", twice)
		case f.Name == "window" && dropped[0] != "":
			err = usagef("%s, and the restriction %s would be lost; give one value", twice, term.Quote(dropped[0]))
		case strings.HasSuffix(f.Name, "-env"): // the value may be the secret itself, by mistake
			s.warn(twice + "; using the last value")
		default:
			s.warn(twice + "; using the last value, " + term.Quote(last) + ", and ignoring " + term.Quote(dropped[0]))
		}
	})
	return err
}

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

	// Text without a magnitude is NaN, and so fails each comparison.
	before := magnitude(from)
	after := magnitude(to)
	tightens := false // an Exact flag may permit more after any change
	switch restriction {
	case rollout.Ceiling:
		tightens = after <= before
	case rollout.Floor:
		tightens = after >= before || before == 0
	}
	return !tightens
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
