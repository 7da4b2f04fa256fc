package canary

import (
	"cmp"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/canary/rule"
	"github.com/leaderlast/leaderlast/upgrade/internal/analysis/response"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/consequence"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/finding"
)

// Package rule says how bad the evidence is. This file asks package consequence what follows from it, because the
// member's verdict must agree with that.

// Failure returns the finding for which the binary on trial is rolled back. It is zero if there is none.
func (a *Analyzer) Failure() response.Finding {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.current != nil && a.isRollingBack() {
		return a.current.failure
	}
	return response.Finding{}
}

// suspicion returns the finding for which the binary on trial steps aside. It is zero if there is none.
func (a *Analyzer) suspicion() response.Finding {
	a.mu.Lock()
	defer a.mu.Unlock()

	c := a.activeComparison()
	if c == nil || !c.judge.Aside() {
		return response.Finding{}
	}
	return response.Finding{Case: response.InTrial(consequence.Suspicion, a.c.Started, a.c.Sockets)}
}

// mayStepAside reports whether a suspicion would make the binary step aside. The caller holds a.mu.
func (a *Analyzer) mayStepAside() bool {
	if response.InTrial(consequence.Suspicion, a.c.Started, a.c.Sockets).Action() != consequence.StepAside {
		return false
	}

	// At the end of its longest trial, even a binary in doubt is accepted. The verdict has to come before that.
	now := time.Now()
	latestEnd := a.capExtension(a.current.countedSince(now).Add(limits.MaxTrial), time.Time{})
	return latestEnd.Sub(now) >= limits.MinTrialLeft
}

// caseOf returns found with those circumstances that can be known without reading a file. The caller holds a.mu.
func (a *Analyzer) caseOf(found consequence.Finding) consequence.Case {
	c := consequence.Case{Finding: found, Phase: consequence.Trial, Restored: a.current.rollback}
	if !a.c.Started.OnTrial() {
		// An alarm keeps the analysis going after the observation.
		c.Phase = cmp.Or(a.c.Started.Journal.Now().Bake.Observation().Phase, consequence.Watch)
	}

	switch {
	case a.facts.Standalone:
		c.Setup = consequence.Standalone
	case a.c.Cluster != nil:
		c.Setup = consequence.Cluster
	default:
		c.Setup = consequence.Fleet
	}
	return c
}

// alarms reports whether found raises the alarm now. The caller holds a.mu.
func (a *Analyzer) alarms(found consequence.Finding) bool {
	return a.caseOf(found).Action() == consequence.Alarm
}

// combineFindings sets c.finding to the worse of the findings about client requests and about the replicated state,
// each limited to what follows from it. The caller holds a.mu.
func (a *Analyzer) combineFindings() {
	c := a.current
	c.rejectedFor = consequence.Case{}
	c.unserved = ""

	clients := a.limitToConsequence(c.clients, consequence.Outage)

	replica := c.judge.Label(c.replica, cmp.Or(c.replica.Keys, finding.Replica))
	replica = a.limitToConsequence(replica, consequence.Divergence)
	if replica.Verdict == rule.Failed {
		replica.Accepted = false // or it would rank below any other alarm
	}

	c.finding = replica.Worse(clients).Worse(a.judgeWithoutBaseline())
}

// limitToConsequence returns found with the verdict that matches its consequence. ifFailed is its kind if the evidence
// suffices for a rollback. The caller holds a.mu.
func (a *Analyzer) limitToConsequence(found rule.Finding, ifFailed consequence.Finding) rule.Finding {
	c := a.current
	if found.Verdict < rule.Degraded {
		return found
	}

	circumstances := a.caseOf(consequence.Degradation)
	if found.Verdict == rule.Failed {
		circumstances.Finding = ifFailed
		circumstances.Reversible = a.c.Started.MayReject()
		circumstances.Standby = response.HasStandby(a.c.Started, a.c.Sockets)
	}

	switch circumstances.Action() {
	case consequence.RollBack:
		c.rejectedFor = circumstances
		return found
	case consequence.Alarm:
		// If only a lack of traffic has let the binary pass its trial, package bake may still roll it back.
		if found.Verdict == rule.Failed && found.Unserved && c.endedUnserved {
			c.unserved = found.Text
		}
		found.Verdict = rule.Degraded
		return found
	}
	return rule.Finding{}
}
