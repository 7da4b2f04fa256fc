package statusof

import (
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// Fleet returns the fleet section of the status, or nil outside a fleet.
func Fleet(v *decide.View) *api.StatusFleet {
	if !v.Fleet {
		return nil
	}

	fleet := &v.Run.Fleet
	status := &api.StatusFleet{
		Oldest:       fleet.Oldest,
		MinAvailable: v.MinAvailable,
		CatchingUp:   append([]string{}, v.Slots()...), // never nil
		LostRollback: v.DueRollback().Version,
		Migration:    v.RetractableMigration(),
	}
	if !v.IsRejected(fleet.Target.Version) {
		status.Target = fleet.Target.Version
	}
	return status
}

// ServingCheck returns the check that counts the serving members of a fleet, and warns if too few serve.
func ServingCheck(v *decide.View) api.Check {
	serving := situation.CountServing(statusForServingCount(v))

	check := api.Check{
		ID:        api.CheckServing,
		Severity:  api.Warning,
		Skippable: true,
		Result:    api.Pass,
		At:        v.Now,
		Title:     serving.String() + ".",
		Seen:      serving.Why,
		Why:       "a member can send heartbeats and still refuse its clients",
	}

	// Only healthy members are expected to serve, since members-healthy reports those that do not respond.
	expected := max(serving.Needed, len(v.HealthyIDs()))
	if serving.Count < expected {
		check.Result = api.Fail
		check.Fix.Text = "run status for the next steps"
	}
	return check
}

// statusForServingCount returns just enough of a status for situation.CountServing. Every member is marked as Healthy,
// so that only NotServing decides: it already has a reason for an unhealthy member.
func statusForServingCount(v *decide.View) *api.Status {
	status := api.Status{Fleet: Fleet(v)}
	for _, m := range v.Members {
		member := api.StatusMember{ID: string(m.ID), Healthy: true, NotServing: notServing(v, m)}
		status.Members = append(status.Members, member)
	}
	return &status
}
