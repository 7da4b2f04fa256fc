package planning

import (
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// HealthCheck returns the check that all members are reachable. A failure blocks a run, except in a fleet.
func HealthCheck(v *decide.View) api.Check {
	check := api.Check{
		ID:       api.CheckMembers,
		Severity: api.Blocker,
		Result:   api.Pass,
		Title:    "All members answer.",
		Why:      "a run starts only when every member answers: taking another one down could cause an outage",
	}
	if v.Rules().SkipsMembers() {
		check.Severity = api.Warning
		check.Skippable = true
		check.Why = "a member that has missed its heartbeats is skipped, and catches up when it returns"
	}

	unhealthy := v.UnhealthyExcept(v.Self)
	if len(unhealthy) == 0 {
		return check
	}

	check.Result = api.Fail
	check.Title = unhealthy[0] + " does not answer."
	pronoun := "it"
	if len(unhealthy) > 1 {
		check.Title = decide.NameMembers(unhealthy) + " do not answer."
		pronoun = "them"
	}

	if v.Fleet {
		check.Seen = "no heartbeat"
		check.Fix.Text = "nothing, if enough other members are serving"
	} else {
		check.Seen = "no answer within the last second"
		check.Fix.Text = "bring " + pronoun + " back" + decide.OrWithout("continue without "+pronoun+":", unhealthy...)
	}
	return check
}

// LeaderCheck returns the check that the cluster has a leader.
func LeaderCheck(v *decide.View) api.Check {
	check := api.Check{
		ID:       api.CheckLeader,
		Severity: api.Blocker,
		Result:   api.Pass,
		Why:      "the leader coordinates the restarts, and restarts last",
	}
	if leader := v.Leader(); leader != "" {
		check.Title = leader + " is the leader."
		return check
	}

	check.Result = api.Fail
	check.Title = "No leader is known."
	check.Fix.Text = "wait until the election is over, and check again; " +
		"if it does not end, make sure that enough voters are up"
	return check
}

// QuorumChecks returns the check that any one member can restart without an outage. It assumes that the others are up,
// which another check verifies. If allowed is set, the operator accepts an outage, and a failure is reported as
// skipped.
func QuorumChecks(v *decide.View, allowed bool) []api.Check {
	voters, needed := v.Voters()
	quorumless := v.Rules().Quorumless()

	check := api.Check{ID: api.CheckQuorum, Severity: api.Blocker, Result: api.Pass}
	if quorumless {
		check.Title = fmt.Sprintf("%d of %d servers must be up; any one can restart safely.", needed, voters)
		check.Why = "with fewer than the configured minimum, the cluster cannot serve its clients"
	} else {
		check.Title = fmt.Sprintf("%d of %d voters are needed; any one can restart safely.", needed, voters)
		check.Why = "without a quorum the cluster accepts no writes"
	}

	indispensable := v.Rules().Indispensable()
	if len(indispensable) == 0 {
		return []api.Check{check}
	}

	check.Result = api.Fail
	if allowed {
		check.Result = api.Skipped
	}

	const orAllowOutage = "; or allow the outage (--allow-outage) if your clients can wait until each of them is back"
	names := decide.ListNames(indispensable, " or ")
	if quorumless {
		check.Title = fmt.Sprintf("Too few servers are up while %s restarts.", names)
		check.Seen = fmt.Sprintf("%s, and %d of them must be up", humanize.Count(voters, "server", "servers"), needed)
		check.Fix.Text = "add a server" + orAllowOutage
		return []api.Check{check}
	}

	check.Title = fmt.Sprintf("Writes are unavailable while %s restarts.", names)
	check.Seen = fmt.Sprintf("%s, and %d of them are needed", humanize.Count(voters, "voter", "voters"), needed)
	check.Fix.Text = "add a voter" + orAllowOutage
	if voters == 2 {
		check.ID = api.CheckTwoVoters
	}
	return []api.Check{check}
}

// LibraryChecks returns a failed check for each member that makes [View.RequireLibraries] refuse.
func LibraryChecks(v *decide.View) (checks []api.Check) {
	for _, id := range v.OlderLibraries() {
		refusal := decide.RefuseOlderMember(id, v.RunningVersion(id))
		checks = append(checks, api.Check{
			ID:       api.CheckLibrary,
			Member:   id,
			Severity: api.Blocker,
			Result:   api.Fail,
			At:       v.Now,
			Title:    "The member's library is too old.",
			Seen:     refusal.Message,
			Why:      "a much older library would ignore rules that the other members rely on",
			Fix:      api.Fix{Text: refusal.Remedy},
		})
	}
	return checks
}

// AlarmChecks returns a pre-upgrade warning if there are alarms, because the next upgrade changes the default
// rollback target. Otherwise it returns nil.
func AlarmChecks(v *decide.View, alarms []api.Alarm) []api.Check {
	if len(alarms) == 0 {
		return nil
	}

	// Only the text of a canary alarm is shown, since another may quote an error of the application.
	first := alarms[0]
	title := first.Member + " has a " + first.Source + " alarm"
	if first.Source == situation.AlarmCanary {
		title = "Canary analysis has raised an alarm: " + strings.TrimSuffix(first.Text, ".")
	}

	return []api.Check{{
		ID:        api.CheckAlarm,
		Member:    v.Self,
		Severity:  api.Warning,
		Skippable: true,
		Result:    api.Fail,
		At:        v.Now,
		Title:     title + ".",
		Why:       "after the next upgrade, only rollback --to reaches the version before that release",
		Fix:       api.Fix{Text: "run status for the evidence; then roll back, or install a release that fixes it"},
	}}
}
