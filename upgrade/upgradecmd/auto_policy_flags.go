package upgradecmd

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/window"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// resetsFlag reports whether cmd is the auto command, and the operator has asked for the default of that flag.
func resetsFlag(cmd *cobra.Command, name string) bool {
	return scopeOf(cmd.Name()) == rollout.Auto && flagText(cmd, name) == "default"
}

// hasPolicyFlags reports whether the auto command was given any of its own flags.
func (s *session) hasPolicyFlags() bool {
	given := false
	s.cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) { given = given || f.Changed })
	return given
}

// keptPolicy returns the policy for mode that the settings in feed give without any flag. feed may be nil.
func keptPolicy(feed *api.StatusFeed, mode string) api.FeedPolicy {
	var policy api.FeedPolicy
	switch {
	case feed == nil:
	case feed.Settings != nil:
		policy = *feed.Settings
	default:
		policy = feed.Policy
	}
	policy.Mode = mode
	policy.By = ""
	return rollout.WithUnused(policy, api.FeedPolicy{})
}

// withPolicyFlags returns policy with the values of the flags that the operator has given to the auto command.
func (s *session) withPolicyFlags(policy api.FeedPolicy) (api.FeedPolicy, error) {
	run := rollout.Options{BakeTime: policy.BakeTime, Rollout: policy.Rollout}
	wariness := ""
	if policy.Wariness != nil {
		wariness = strconv.FormatFloat(*policy.Wariness, 'g', -1, 64)
	}

	options := append(s.runFlags(s.cmd, &run),
		rollout.Option{Flag: "window", Text: &policy.Window},
		rollout.Option{Flag: "only", Text: &policy.Only},
		rollout.Option{Flag: "channel", Text: &policy.Channel},
		rollout.Option{Flag: "min-age", Span: &policy.MinAge},
		rollout.Option{Flag: "wariness", Text: &wariness},
		rollout.Option{Flag: retryFlag, Bool: &policy.RetryRolledBack},
	)
	for _, option := range options {
		if err := readPolicyFlag(s.cmd, option); err != nil {
			return policy, err
		}
	}
	policy.BakeTime = run.BakeTime
	policy.Rollout = run.Rollout

	if normalized := window.Normalize(policy.Window); normalized != "" {
		policy.Window = normalized
	}

	var err error
	policy.Wariness, err = parseWariness(wariness)
	return policy, err
}

// readPolicyFlag changes the field that option points to, if cmd was given that flag.
func readPolicyFlag(cmd *cobra.Command, option rollout.Option) error {
	if !cmd.Flags().Changed(option.Flag) {
		return nil
	}

	if resetsFlag(cmd, option.Flag) {
		if option.Span != nil {
			*option.Span = 0
		} else {
			*option.Text = ""
		}
		return nil
	}

	// An empty value typically comes from an unset variable, and must not remove a restriction.
	isEmpty := strings.TrimSpace(cmd.Flag(option.Flag).Value.String()) == ""
	if isEmpty && option.Values() != nil {
		return usagef("--%s is empty; omit it to keep the current value, or use --%[1]s default", option.Flag)
	}
	return readRunFlag(cmd, option)
}

// parseWariness converts the value of --wariness. It returns nil for an empty text.
func parseWariness(text string) (*float64, error) {
	if text == "" {
		return nil, nil
	}
	wariness, err := strconv.ParseFloat(text, 64)
	inRange := wariness >= 0 && wariness <= 1 // false for NaN
	if err != nil || !inRange {
		return nil, usagef("--wariness is from 0 to 1")
	}
	return &wariness, nil
}
