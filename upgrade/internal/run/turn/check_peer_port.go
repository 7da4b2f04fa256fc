package turn

import (
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// portChecks returns a warning if this member's cluster port is known to accept unauthenticated connections. It never
// returns a passing check, because not every backend can detect this.
func portChecks(v *decide.View) []api.Check {
	self, _ := v.MemberOf(v.Self)
	if self.OpenPort == "" {
		return nil
	}

	return []api.Check{{
		ID:        api.CheckPort,
		Member:    v.Self,
		Severity:  api.Warning,
		Skippable: true,
		Result:    api.Fail,
		At:        v.Now,
		Title:     "The port for traffic between members does not require a client certificate.",
		Seen:      "it listens on " + self.OpenPort,
		Why: "anyone with access can write the cluster's data, start and stop upgrades, " +
			"and download the staged archive",
		Fix: api.Fix{
			Where: v.Self,
			Text:  "use mutual TLS there (raftcluster.ListenTLS), or restrict it to members with a firewall",
		},
	}}
}
