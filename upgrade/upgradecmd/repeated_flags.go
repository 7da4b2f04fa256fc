package upgradecmd

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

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

// checkRepeated looks for single-valued flags that were given different values. It returns an error for --waves and
// --window, and prints a warning for the others.
func (s *session) checkRepeated() (err error) {
	defer forgetValues(s.cmd)
	s.cmd.Flags().Visit(func(f *pflag.Flag) {
		value, tracked := f.Value.(*trackedValue)
		if !tracked {
			return
		}

		// The last value takes effect, and the other given values are dropped.
		last := value.String()
		dropped := slices.DeleteFunc(value.given, func(text string) bool { return text == last })
		if len(dropped) == 0 {
			return
		}

		if refused := s.reportRepeatedFlag(f.Name, last, dropped[0]); refused != nil {
			err = refused
		}
	})
	return err
}

// reportRepeatedFlag handles the flag name, whose value last has overridden the value dropped. It returns an error for
// --waves and --window, whose repetition reads like a list. Other flags only get a warning, because wrapper scripts
// rely on the last value taking precedence.
func (s *session) reportRepeatedFlag(name, last, dropped string) error {
	problem := "--" + name + " is given more than once"
	switch {
	case name == "waves":
		return usagef("%s: write the sizes with commas, as in --waves 1,5%%,25%%", problem)
	case name == "window" && dropped != "":
		return usagef("%s, and the restriction %s would be lost; give one value", problem, term.Quote(dropped))
	case strings.HasSuffix(name, "-env"): // show no value, which may be the secret itself by mistake
		s.warn(problem + "; using the last value")
	default:
		s.warn(problem + "; using the last value, " + term.Quote(last) + ", and ignoring " + term.Quote(dropped))
	}
	return nil
}
