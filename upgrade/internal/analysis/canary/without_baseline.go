package canary

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/traffic"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// Without a baseline, a cluster's member cannot know which routes its role has to serve. So each lists the routes that
// it only fails in its result, which is not degraded. The leader raises the alarm for one that all members list.

// maxListedRoutes keeps the reports small.
const maxListedRoutes = 8

// addWithoutBaseline adds one second of traffic, if there is nothing to compare it with. The caller holds a.mu.
func (a *Analyzer) addWithoutBaseline(s traffic.Sample) {
	c := a.current
	if !c.hasTraffic && !c.rollback {
		c.failing.Add(s)
	}
}

// failingKeys returns the keys of the findings about the routes that only fail, and have no baseline.
func (c *comparison) failingKeys() (keys []string) {
	for _, name := range c.failing.Since(c.base) {
		keys = append(keys, finding.OnRoute(finding.Outage, name))
	}
	return keys[:min(len(keys), maxListedRoutes)]
}

// judgeWithoutBaseline returns the worst finding about those routes. The caller holds a.mu.
func (a *Analyzer) judgeWithoutBaseline() rule.Finding {
	c := a.current

	var worst rule.Finding
	for _, name := range c.failing.Since(c.base) {
		key := finding.OnRoute(finding.Outage, name)
		if slices.Contains(a.facts.FailingOnOthers, key) {
			c.failsOnAll = key // this member may lose the leadership, and with it the sight of the others
		}

		kind := consequence.FailsHere
		found := rule.Finding{Verdict: rule.Degraded, Text: "has failed every request of a route", Route: name}
		if key == c.failsOnAll {
			kind = consequence.FailsOnAll
			found.Text += ", as have all other members"
		}
		if a.alarms(kind) {
			worst = worst.Worse(c.judge.Label(found, key))
		}
	}
	return worst
}
