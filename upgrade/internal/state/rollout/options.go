package rollout

import (
	"strconv"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// Options are the options of a run. Their JSON form is the body of a run, retry or rollback request.
type Options struct {
	Rollout     tracking.Rollout `json:"rollout,omitzero"`
	PauseAfter  int              `json:"pause_after,omitempty"`
	BakeTime    time.Duration    `json:"bake_time_ns,omitempty"`
	Plan        string           `json:"plan,omitempty"`
	Skip        []string         `json:"skip,omitempty"`
	Forget      []string         `json:"forget,omitempty"`
	AllowOutage bool             `json:"allow_outage,omitempty"`
	To          string           `json:"to,omitempty"`
	Now         bool             `json:"now,omitempty"`
	RestoreData bool             `json:"restore_data,omitempty"`
	Note        tracking.Note    `json:"-"` // sent in headers
	By          string           `json:"-"`
}

// A Scope is a set of operations, each of which is a command and a route.
type Scope uint

// The operations. Start includes "upgrade FILE", and Cancel includes unstage.
const (
	Stage Scope = 1 << iota
	Check
	Plan
	Start
	Latest
	Retry
	Rollback
	Auto
	Cancel
	Restart
)

// An Option declares one field of Options for the command line and the HTTP API.
type Option struct {
	Flag, Usage string
	Param, Key  string // query parameter and top-level JSON key

	Commands    Scope // commands that have the flag
	Echo        Scope // suggested commands to which the flag is copied
	Query, Body Scope // routes that accept the option there

	// Exactly one of these points to the field. An explicit zero Count or Span is stored as -1.
	Text  *string
	List  *[]string
	Bool  *bool
	Count *int
	Span  *time.Duration
	Min   int // smallest valid Count on the command line
}

// Table returns the declaration of every option of an upgrade or rollback, with a pointer to its field in o. The
// command-line flags and the HTTP API's parameters are both derived from it.
func (o *Options) Table() []Option {
	// Sets of operations that several options share.
	const (
		upgrades = Start | Latest
		checked  = Check | Plan | upgrades | Retry
		runs     = Start | Retry | Rollback
		paced    = Plan | upgrades | Rollback
	)

	// inRollout completes the declaration of a field of tracking.Rollout.
	inRollout := func(option Option) Option {
		option.Commands = paced | Auto
		option.Echo = paced
		option.Param = option.Flag
		option.Query = Check | Plan
		option.Key = "rollout"
		option.Body = Start | Rollback
		return option
	}

	// Unlike the other rollout options, --fetch-by-wave also applies to the operations that stage a release.
	fetchByWave := inRollout(Option{
		Flag: "fetch-by-wave", Bool: &o.Rollout.FetchByWave,
		Usage: "in a fleet, download the release wave by wave instead of before the start",
	})
	fetchByWave.Commands |= Stage
	fetchByWave.Query |= Stage
	fetchByWave.Body |= Latest

	// The lines of an entry are: flag and field, help text, commands, query parameter, JSON key.
	return []Option{
		{
			Flag: "bake-time", Span: &o.BakeTime,
			Usage:    "monitor the new version for this long; roll back if it keeps crashing or stays unhealthy",
			Commands: Plan | upgrades | Auto, Echo: Plan | upgrades,
			Param: "bake-time", Query: Check | Plan,
			Key: "bake_time_ns", Body: Start,
		},
		{
			Flag: "skip-check", List: &o.Skip,
			Usage:    "skip the check with this `ID` (repeatable, recorded)",
			Commands: Stage | checked | Rollback | Restart, Echo: checked,
			Param: "skip", Query: Stage | Check | Plan | runs,
			Key: "skip", Body: runs | Latest,
		},
		{
			Flag: "allow-outage", Bool: &o.AllowOutage,
			Usage:    "accept a write outage while a member restarts, as with two voters (recorded)",
			Commands: checked | Rollback | Restart, Echo: checked,
			Param: "allow-outage", Query: Check | Plan | runs,
			Key: "allow_outage", Body: runs,
		},
		{
			Flag: "forget", List: &o.Forget,
			Usage:    "exclude a `MEMBER` that is down or cannot roll back (repeatable, recorded)",
			Commands: Stage | checked | Rollback, Echo: checked,
			Param: "forget", Query: Stage | Check | Plan | runs,
			Key: "forget", Body: runs | Latest,
		},
		{
			Flag: "pause-after", Count: &o.PauseAfter, Min: 1,
			Usage:    "pause after `N` members are upgraded; continue with \"resume\"",
			Commands: upgrades, Echo: upgrades,
			Key: "pause_after", Body: Start,
		},
		{
			Flag: "plan", Text: &o.Plan,
			Usage:    "start only if the plan with this `ID` is still current",
			Commands: Start,
			Param:    "plan", Query: Start,
			Key: "plan", Body: Start,
		},
		{
			Flag: "reason", Text: &o.Note.Reason,
			Usage:    "reason to record with the result (one line, at most 200 bytes)",
			Commands: Stage | Latest | runs | Cancel | Restart,
		},

		inRollout(Option{
			Flag: "waves", Text: &o.Rollout.Waves,
			Usage: "wave sizes, such as 1,5%,25%; the first wave is the canary, the last size repeats",
		}),
		inRollout(Option{
			Flag: "by-zone", Bool: &o.Rollout.ByZone,
			Usage: "finish each zone before starting the next",
		}),
		inRollout(Option{
			Flag: "max-down", Text: &o.Rollout.MaxDown,
			Usage: "maximum number of members unavailable at once, for any reason: N or N%",
		}),
		inRollout(Option{
			Flag: "max-failures", Count: &o.Rollout.MaxFailures,
			Usage: "tolerate `N` failed members; a failed canary always aborts",
		}),
		fetchByWave,

		{
			Flag: "to", Text: &o.To,
			Usage:    "roll back only if the target is this `VERSION`",
			Commands: Rollback,
			Param:    "to", Query: Rollback,
			Key: "to", Body: Rollback,
		},
		{
			Flag: "now", Bool: &o.Now,
			Usage:    "cancel the upgrade in progress, then roll back",
			Commands: Rollback,
			Param:    "now", Query: Rollback,
			Key: "now", Body: Rollback,
		},
		{
			Flag: "restore-data", Bool: &o.RestoreData,
			Usage:    "restore the pre-upgrade data and set the current data aside",
			Commands: Rollback,
			Param:    "restore-data", Query: Rollback,
			Key: "restore_data", Body: Rollback,
		},
	}
}

// InRollout reports whether the option is a field of tracking.Rollout, the settings for upgrading members in batches,
// such as --waves or --max-down.
func (o Option) InRollout() bool { return o.Key == "rollout" }

// Values returns the value of the option in query syntax, or nil if the option is not set.
func (o Option) Values() []string {
	switch {
	case o.List != nil && len(*o.List) > 0:
		return *o.List
	case o.Text != nil && *o.Text != "":
		return []string{*o.Text}
	case o.Bool != nil && *o.Bool:
		return []string{"1"}
	case o.Count != nil && *o.Count != 0:
		return []string{strconv.Itoa(*o.Count)}
	case o.Span != nil && *o.Span != 0:
		return []string{o.Span.String()}
	}
	return nil
}

// ForStart returns the options that apply to a start.
func (o Options) ForStart() api.StartOptions {
	return api.StartOptions{By: o.By, Note: o.Note, Skip: o.Skip, Forget: o.Forget, AllowOutage: o.AllowOutage,
		Rollout: o.Rollout, BakeTime: o.BakeTime, Plan: o.Plan, PauseAfter: o.PauseAfter}
}

// ForCheck returns the options that apply to a check or plan.
func (o Options) ForCheck() api.CheckOptions {
	return api.CheckOptions{Skip: o.Skip, Forget: o.Forget, AllowOutage: o.AllowOutage, Rollout: o.Rollout,
		BakeTime: o.BakeTime}
}

// ForRetry returns the options that apply to a retry.
func (o Options) ForRetry() api.RetryOptions {
	return api.RetryOptions{By: o.By, Note: o.Note, Skip: o.Skip, Forget: o.Forget, AllowOutage: o.AllowOutage}
}

// ForRollback returns the options that apply to a rollback with the expected target to.
func (o Options) ForRollback(to string) api.RollbackOptions {
	return api.RollbackOptions{By: o.By, Note: o.Note, Skip: o.Skip, Forget: o.Forget, AllowOutage: o.AllowOutage,
		Rollout: o.Rollout, To: to, Now: o.Now, RestoreData: o.RestoreData}
}
