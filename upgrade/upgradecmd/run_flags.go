package upgradecmd

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/internal/plaintext"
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
	return map[string]rollout.Scope{"stage": rollout.Stage, "check": rollout.Check, "plan": rollout.Plan,
		"start": rollout.Start, "latest": rollout.Latest, "retry": rollout.Retry, "rollback": rollout.Rollback,
		"auto": rollout.Auto, "cancel": rollout.Cancel, "unstage": rollout.Cancel, "restart": rollout.Restart,
		"drain": rollout.Restart}[word]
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
func (s *session) readRunFlags(args []string) (err error) {
	isSize := func(word string) bool { return word != "" && strings.Trim(word, "0123456789%,") == "" }
	if s.cmd.Flags().Changed("waves") && slices.ContainsFunc(args, isSize) {
		return usagef("--waves takes its sizes with commas and without spaces, as in --waves 1,5%%,25%%")
	}
	for _, o := range s.runFlags(s.cmd, &s.runOptions) {
		switch {
		case err != nil || !s.cmd.Flags().Changed(o.Flag):
		case o.List != nil:
			*o.List = flagList(s.cmd, o.Flag)
		case o.Bool != nil:
			*o.Bool = flagBool(s.cmd, o.Flag)
		case o.Span != nil:
			*o.Span, err = cli.FlagSpan(s.cmd, o.Flag)
		case o.Count != nil:
			n, _ := s.cmd.Flags().GetInt(o.Flag)
			// An explicit 0 is sent as -1, because 0 selects the server's default.
			*o.Count = cmp.Or(n, -1)
			if n < o.Min {
				err = usagef("--%s %d: give a number of members, %d or more", o.Flag, n, o.Min)
			}
		case o.InRollout():
			*o.Text = plaintext.Value(flagText(s.cmd, o.Flag))
			if *o.Text == "" { // typically an unset variable
				err = usagef("--%s is empty; expected: %s", o.Flag, o.Usage)
			}
		default:
			*o.Text = flagText(s.cmd, o.Flag)
		}
	}
	if no := asRefusal(rollout.Validate(s.runOptions.Rollout)); no != nil {
		return usagef("--%s; %s", term.Clean(no.Message), no.Remedy)
	}
	if fault := noteFault(s.runOptions.Note); fault != "" {
		return usagef("--reason: %s", fault)
	}
	return err
}

// echoRunFlags appends to words, a command line to suggest next, the flags given to cmd that also apply there. For
// example, the start command that "plan --waves 1,5" suggests keeps those waves.
func (t *tree) echoRunFlags(cmd *cobra.Command, words []string) []string {
	const upgrades = rollout.Start | rollout.Latest
	from := scopeOf(cmd.Name())
	to := scopeOf(words[0])
	sameRun := words[0] == cmd.Name() || to&upgrades != 0 && (cmd == t.root || from&upgrades != 0)
	for _, o := range t.runFlags(cmd, new(rollout.Options)) {
		// The placeholder FILE stands for another release, which does not inherit the overrides of checks.
		inherited := o.Echo&to != 0 && from != rollout.Auto && (words[0] != "FILE" || o.Echo&rollout.Check == 0)
		if inherited || o.Flag == "reason" && sameRun {
			words = withFlag(words, cmd.Flag(o.Flag))
		}
	}
	return words
}

// withFlag appends the flag f, as the operator gave it, to the suggested command line words. It adds nothing if f is
// unset or already there.
func withFlag(words []string, f *pflag.Flag) []string {
	switch list, repeatable := f.Value.(pflag.SliceValue); {
	case repeatable:
		for _, value := range list.GetSlice() {
			if !strings.Contains(strings.Join(words, "\x00")+"\x00", "--"+f.Name+"\x00"+value+"\x00") {
				words = append(words, "--"+f.Name, value)
			}
		}
	case !f.Changed || f.Value.String() == "" || slices.Contains(words, "--"+f.Name):
	case f.Value.Type() != "bool":
		words = append(words, "--"+f.Name, f.Value.String())
	case f.Value.String() == "true":
		words = append(words, "--"+f.Name)
	}
	return words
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
