package upgradecmd

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// Values of --progress.
const modeAuto, modeTTY, modePlain, modeNone = "auto", "tty", "plain", "none"

// options holds the settings that all commands share, resolved from flags, the environment and the application's
// defaults.
type options struct {
	endpoints []string
	tokenFile string
	caFile    string
	json      bool
	mode      string // the progress mode; never auto
	timeout   time.Duration
	yes       bool
	noColour  bool
}

// A spanValue is the value of a duration flag that also accepts days, as in 2d.
type spanValue time.Duration

func (v *spanValue) Type() string   { return "duration" }
func (v *spanValue) String() string { return humanize.Span(time.Duration(*v)) }

func (v *spanValue) Set(text string) error {
	span, ok := humanize.ParseSpan(text)
	if !ok {
		return errors.New(durationFault(text))
	}
	*v = spanValue(span)
	return nil
}

// addServerFlags adds the flags that select the server and the credentials.
func (t *tree) addServerFlags(cmd *cobra.Command) {
	f := cmd.PersistentFlags()
	f.StringArray("endpoint", nil, "API URL; repeatable, tried in order ("+t.variable("ENDPOINTS")+")")
	f.String("token-file", "", "bearer token file, accessible only to its owner")
	f.String("ca-file", "", "CA certificate file ("+t.variable("CA_FILE")+")")
	_ = cmd.RegisterFlagCompletionFunc("endpoint", cobra.NoFileCompletions)
}

func (t *tree) addFlags(cmd *cobra.Command) {
	t.addServerFlags(cmd)
	f := cmd.PersistentFlags()
	f.StringP("output", "o", "text", "output format: text or json ("+t.variable("OUTPUT")+")")
	f.String("progress", modeAuto, "progress display: auto, tty, plain or none ("+t.variable("PROGRESS")+")")
	f.Var(new(spanValue), "timeout", "stop waiting after this long; the upgrade continues ("+t.variable("TIMEOUT")+")")
	f.Bool("yes", false, "skip confirmation prompts ("+t.variable("YES")+")")
	f.Bool("no-color", false, "disable colors (NO_COLOR)")
	_ = cmd.RegisterFlagCompletionFunc("output", cli.Fixed("text", "json"))
	_ = cmd.RegisterFlagCompletionFunc("progress", cli.Fixed(modeAuto, modeTTY, modePlain, modeNone))
	_ = cmd.RegisterFlagCompletionFunc("timeout", cobra.NoFileCompletions)
}

// variable returns the full name of an environment variable, with the configured prefix.
func (t *tree) variable(name string) string {
	return strings.TrimSuffix(cmp.Or(t.EnvPrefix, "LEADERLAST"), "_") + "_" + name
}

// env returns the value of a prefixed environment variable.
func (t *tree) env(name string) string {
	return t.Getenv(t.variable(name))
}

// setting returns the flag's value if it was given, or else the environment variable, or else the flag's default.
func (t *tree) setting(cmd *cobra.Command, flag, variable string) string {
	f := cmd.Flags().Lookup(flag)
	if !f.Changed {
		if v := t.env(variable); v != "" {
			return v
		}
	}
	return f.Value.String()
}

// server returns the options of cmd that concern the connection: the endpoints, the token file and the CA file.
func (t *tree) server(cmd *cobra.Command) (o options) {
	o.endpoints, _ = cmd.Flags().GetStringArray("endpoint")
	if len(o.endpoints) == 0 {
		o.endpoints = strings.Fields(t.env("ENDPOINTS"))
	}
	if len(o.endpoints) == 0 {
		o.endpoints = t.Endpoints
	}
	o.endpoints = endpointList(o.endpoints)
	o.tokenFile, _ = cmd.Flags().GetString("token-file")
	o.caFile = strings.TrimSpace(t.setting(cmd, "ca-file", "CA_FILE"))
	return o
}

// options resolves and validates the common options of cmd.
func (t *tree) options(cmd *cobra.Command) (options, error) {
	o := t.server(cmd)
	o.noColour, _ = cmd.Flags().GetBool("no-color")
	o.yes, _ = cmd.Flags().GetBool("yes")
	if !cmd.Flags().Changed("yes") {
		o.yes = term.Enabled(t.env("YES"))
	}

	output := t.setting(cmd, "output", "OUTPUT")
	if output != "text" && output != "json" {
		return o, usagef("the output %s is neither text nor json", term.Quote(output))
	}
	o.json = output == "json"

	timeout := t.setting(cmd, "timeout", "TIMEOUT")
	var ok bool
	if o.timeout, ok = humanize.ParseSpan(timeout); !ok {
		return o, usagef("the timeout %s", durationFault(timeout))
	}

	var err error
	o.mode, err = t.progressMode(cmd)
	if err != nil {
		return o, err
	}
	if o.json { // JSON output has no progress display, whatever valid mode was requested
		o.mode = modeNone
	}
	return o, nil
}

// progressMode validates the --progress setting of cmd, and resolves "auto" to the mode that suits stderr.
func (t *tree) progressMode(cmd *cobra.Command) (string, error) {
	mode := t.setting(cmd, "progress", "PROGRESS")
	const noColour = true // nothing is written to this stream
	stderr := t.Stream(cmd.ErrOrStderr(), noColour)

	switch mode {
	case modeAuto:
		if t.Live(stderr) {
			return modeTTY, nil
		}
		return modePlain, nil
	case modeTTY:
		if !stderr.TTY {
			return mode, usagef("--progress=tty needs a terminal, and stderr is not one; use --progress=plain")
		}
		return mode, nil
	case modePlain, modeNone:
		return mode, nil
	}
	return mode, usagef("the progress %s is none of auto, tty, plain, none", term.Quote(mode))
}

// usageError and the functions below are short names for the most used helpers of package cli.
type usageError = cli.UsageError

func usagef(format string, args ...any) error { return cli.Usagef(format, args...) }

// leaf returns a subcommand whose errors this package prints, rather than cobra.
func leaf(use, short, long string) *cobra.Command       { return cli.Leaf(use, short, long) }
func flagText(cmd *cobra.Command, name string) string   { return cli.FlagText(cmd, name) }
func flagList(cmd *cobra.Command, name string) []string { return cli.FlagList(cmd, name) }
func flagBool(cmd *cobra.Command, name string) bool     { return cli.FlagBool(cmd, name) }

// fileWord returns a file name for a suggested command line, with "./" if it could be mistaken for a subcommand.
func fileWord(name string) string { return cli.FileWord(name) }
