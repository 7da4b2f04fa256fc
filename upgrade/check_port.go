package upgrade

import (
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/decide"
)

// portChecks warns if the membership knows that this member's port lets strangers in. There
// is no check that passes: not every membership can tell.
func portChecks(v decide.View) []Check {
	m, _ := v.MemberOf(v.Self)
	if m.OpenPort == "" {
		return nil
	}
	return []Check{{
		ID: api.CheckPort, Member: v.Self, Severity: Warning, Skippable: true, Result: Fail, At: v.Now,
		Title: "The port on which the members talk to each other asks nobody for a certificate.",
		Seen:  "it listens on " + m.OpenPort,
		Why:   "whoever reaches it can write the cluster's data, start and stop upgrades, and download the staged archive",
		Fix:   Fix{Text: "use mutual TLS there (raftcluster.ListenTLS), or let only members reach it by a firewall", Where: v.Self},
	}}
}
