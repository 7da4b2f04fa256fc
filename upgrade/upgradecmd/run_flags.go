package upgradecmd

import (
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// scopeOf maps a subcommand's name to its operation, which determines the upgrade flags (such as --skip-check) that it
// accepts. It returns 0 if there are none. An archive's name, or the placeholder FILE, stands for "upgrade FILE", which
// starts an upgrade.
func scopeOf(word string) rollout.Scope {
	if word == "FILE" || cli.IsArchiveName(word) {
		return rollout.Start
	}

	switch word {
	case "stage":
		return rollout.Stage
	case "check":
		return rollout.Check
	case "plan":
		return rollout.Plan
	case "start":
		return rollout.Start
	case "latest":
		return rollout.Latest
	case "retry":
		return rollout.Retry
	case "rollback":
		return rollout.Rollback
	case "auto":
		return rollout.Auto
	case "cancel", "unstage":
		return rollout.Cancel
	case "restart", "drain":
		return rollout.Restart
	}
	return 0
}

// runFlags returns the definitions of the upgrade flags, such as --skip-check or --waves, that cmd accepts. Each points
// to the field of into that holds its value.
func (t *tree) runFlags(cmd *cobra.Command, into *rollout.Options) []rollout.Option {
	scope := scopeOf(cmd.Name())
	if cmd == t.root {
		scope = rollout.Start
	}
	return slices.DeleteFunc(into.Table(), func(o rollout.Option) bool { return o.Commands&scope == 0 })
}

// addRunFlags registers the upgrade flags that cmd accepts, such as --skip-check or --waves, with shell completion.
func (t *tree) addRunFlags(cmd *cobra.Command) {
	for _, o := range t.runFlags(cmd, new(rollout.Options)) {
		switch f := cmd.Flags(); {
		case o.List != nil:
			f.StringArray(o.Flag, nil, o.Usage)
		case o.Bool != nil:
			f.Bool(o.Flag, false, o.Usage)
		case o.Count != nil:
			f.Var(new(decimalFlag), o.Flag, o.Usage)
		default:
			f.String(o.Flag, "", o.Usage)
		}
		complete := cobra.NoFileCompletions
		if o.Flag == "forget" {
			complete = t.completeMembers(func(m api.StatusMember) bool { return !m.Healthy })
		}
		_ = cmd.RegisterFlagCompletionFunc(o.Flag, complete)
	}
}

// readRunFlags validates the upgrade flags, such as --skip-check or --waves, and stores them in s.runOptions. It runs
// after flag parsing, so that its errors respect --output.
func (s *session) readRunFlags(args []string) error {
	// With a space between the sizes of --waves, the later ones arrive as arguments.
	isSize := func(word string) bool { return word != "" && strings.Trim(word, "0123456789%,") == "" }
	if s.cmd.Flags().Changed("waves") && slices.ContainsFunc(args, isSize) {
		return usagef("--waves takes its sizes with commas and without spaces, as in --waves 1,5%%,25%%")
	}

	flagErr := s.readGivenRunFlags()

	// An error in the values that were read so far takes precedence over flagErr.
	if refusal := asRefusal(rollout.Validate(s.runOptions.Rollout)); refusal != nil {
		return usagef("--%s; %s", term.Clean(refusal.Message), refusal.Remedy)
	}
	if fault := noteFault(s.runOptions.Note); fault != "" {
		return usagef("--reason: %s", fault)
	}
	return flagErr
}

// readGivenRunFlags stores the upgrade flags that the operator has set in s.runOptions. It stops at the first error.
func (s *session) readGivenRunFlags() error {
	for _, option := range s.runFlags(s.cmd, &s.runOptions) {
		if !s.cmd.Flags().Changed(option.Flag) || resetsFlag(s.cmd, option.Flag) {
			continue
		}
		if err := readRunFlag(s.cmd, option); err != nil {
			return err
		}
	}
	return nil
}

// readRunFlag stores the value that cmd was given for option in the field that option points to.
func readRunFlag(cmd *cobra.Command, option rollout.Option) error {
	switch {
	case option.List != nil:
		*option.List = flagList(cmd, option.Flag)

	case option.Bool != nil:
		*option.Bool = flagBool(cmd, option.Flag)

	case option.Span != nil:
		span, err := cli.FlagSpan(cmd, option.Flag)
		*option.Span = span
		return err

	case option.Count != nil:
		count, _ := cmd.Flags().GetInt(option.Flag)
		*option.Count = count
		if count == 0 {
			*option.Count = -1 // an explicit zero is stored as -1, because 0 would select the server's default
		}
		if count < option.Min {
			return usagef("--%s %d: give a number of members, %d or more", option.Flag, count, option.Min)
		}

	case option.InRollout(): // a text option for waves or limits, which must not be empty
		*option.Text = strings.TrimSpace(flagText(cmd, option.Flag))
		if *option.Text == "" { // typically an unset variable
			return usagef("--%s is empty; expected: %s", option.Flag, option.Usage)
		}

	default:
		*option.Text = flagText(cmd, option.Flag)
	}
	return nil
}

// echoRunFlags appends to words, a command line to suggest next, the flags given to cmd that also apply there. For
// example, the start command that "plan --waves 1,5" suggests keeps those waves.
func (t *tree) echoRunFlags(cmd *cobra.Command, words []string) []string {
	suggested := words[0]
	sameRun := t.concernsSameRun(cmd, suggested)

	for _, option := range t.runFlags(cmd, new(rollout.Options)) {
		keepsReason := option.Flag == "reason" && sameRun // --reason is about one run
		if keepsReason || inheritsRunFlag(cmd, suggested, option) {
			words = withFlag(words, cmd.Flag(option.Flag))
		}
	}
	return words
}

// concernsSameRun reports whether the subcommand suggested repeats cmd, or is another way to start the same upgrade.
func (t *tree) concernsSameRun(cmd *cobra.Command, suggested string) bool {
	if suggested == cmd.Name() {
		return true
	}
	startsUpgrade := func(name string) bool { return scopeOf(name)&(rollout.Start|rollout.Latest) != 0 }
	cmdStartsUpgrade := cmd == t.root || startsUpgrade(cmd.Name())
	return cmdStartsUpgrade && startsUpgrade(suggested)
}

// inheritsRunFlag reports whether the subcommand suggested takes over option from cmd.
func inheritsRunFlag(cmd *cobra.Command, suggested string, option rollout.Option) bool {
	// The flags of auto describe a policy rather than one run.
	if scopeOf(cmd.Name()) == rollout.Auto {
		return false
	}

	// The placeholder FILE stands for another release, which must pass the checks on its own.
	overridesChecks := option.Echo&rollout.Check != 0 // such as --skip-check
	if suggested == "FILE" && overridesChecks {
		return false
	}
	return option.Echo&scopeOf(suggested) != 0 // Echo holds the commands that inherit the flag
}

// withFlag appends the flag f, as the operator gave it, to the suggested command line words. It adds nothing if f is
// unset or already there.
func withFlag(words []string, f *pflag.Flag) []string {
	name := "--" + f.Name
	if list, repeatable := f.Value.(pflag.SliceValue); repeatable {
		return withMissingFlagValues(words, name, list.GetSlice())
	}

	value := f.Value.String()
	if !f.Changed || value == "" || slices.Contains(words, name) {
		return words
	}

	if f.Value.Type() != "bool" {
		return append(words, name, value)
	}
	if value == "true" {
		return append(words, name)
	}
	if f.DefValue == "true" {
		return append(words, name+"=false")
	}
	return words
}

// withMissingFlagValues appends the repeatable flag name to words, once for each of values that words lacks.
func withMissingFlagValues(words []string, name string, values []string) []string {
	for _, value := range values {
		if !hasFlagValue(words, name, value) {
			words = append(words, name, value)
		}
	}
	return words
}

// hasFlagValue reports whether flag is followed by value in the command line words.
func hasFlagValue(words []string, flag, value string) bool {
	const end = "\x00" // no argument can contain it
	return strings.Contains(strings.Join(words, end)+end, flag+end+value+end)
}

// A decimalFlag is a number in which a leading zero does not mean octal.
type decimalFlag int

func (f *decimalFlag) Type() string   { return "int" }
func (f *decimalFlag) String() string { return strconv.Itoa(int(*f)) }

func (f *decimalFlag) Set(text string) error {
	n, err := strconv.Atoi(text)
	*f = decimalFlag(n)
	return err
}
