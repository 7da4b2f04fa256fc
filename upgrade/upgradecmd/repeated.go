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

// checkRepeated reports single-valued flags that were given different values. It fails for those that read like a
// list. Otherwise it only warns, because wrapper scripts rely on the last value taking precedence.
func (s *session) checkRepeated() (err error) {
	defer forgetValues(s.cmd)
	s.cmd.Flags().Visit(func(f *pflag.Flag) {
		v, ok := f.Value.(*trackedValue)
		if !ok {
			return
		}
		last := v.String()
		twice := "--" + f.Name + " is given more than once"
		dropped := slices.DeleteFunc(v.given, func(text string) bool { return text == last })
		switch {
		case len(dropped) == 0:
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
// forbids, which deserves a warning. A Ceiling flag permits more when raised, a Floor flag when lowered, and an Exact
// flag after any change.
func (s *session) loosens(flag, from, to string) bool {
	kind := map[string]rollout.Restriction{"window": rollout.Exact, "only": rollout.Ceiling,
		"min-age": rollout.Floor, "wariness": rollout.Floor}[flag]
	for _, o := range s.runFlags(s.cmd, new(rollout.Options)) {
		if o.Flag == flag {
			kind = o.Restricts
		}
	}
	a := magnitude(from)
	b := magnitude(to)
	tightens := kind == rollout.Ceiling && b <= a || kind == rollout.Floor && (b >= a || a == 0)
	sameUnit := strings.HasSuffix(from, "%") == strings.HasSuffix(to, "%")
	return kind != 0 && from != "" && from != to && !(tightens && sameUnit)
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
