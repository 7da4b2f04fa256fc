package situation

import (
	"fmt"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// CutOff reports whether s is the stale status of a member that lacks a quorum, cannot reach the record, or
// does not respond.
func CutOff(s *api.Status) bool {
	isolated := waitsFor(s, reasons.NoQuorum) || waitsFor(s, reasons.RecordUnavailable)
	return (s.Stale && isolated) || FromJournal(s)
}

// whileCutOff returns the situation of a stale status. It draws no conclusions from the run, which may have moved on,
// and suggests no command that needs the record.
func (m *moment) whileCutOff() Situation {
	var cause Finding
	var next []Step
	switch {
	case FromJournal(&m.Status):
		cause, next = m.serverDown()
	case waitsFor(&m.Status, reasons.NoQuorum):
		cause, next = m.noQuorum()
	default:
		cause, next = m.recordUnreachable()
	}

	return Situation{
		State:    StateUnavailable,
		Severity: cause.Severity,
		Headline: cause.Headline,
		Serving:  CountServing(&m.Status),
		Start:    m.startTime,
		Findings: []Finding{cause, m.lastSeen()},
		Next:     next,
	}
}

// noQuorum returns the finding and the steps for a member that reaches too few voters.
func (m *moment) noQuorum() (Finding, []Step) {
	var voters, answering int
	var absent []string
	for _, member := range m.Members {
		if !member.Healthy {
			absent = append(absent, member.ID)
		}
		if member.Role == "non-voter" {
			continue
		}
		voters++
		if member.Healthy {
			answering++
		}
	}

	verb := "answer"
	if answering == 1 {
		verb = "answers"
	}
	majority := voters/2 + 1
	const headline = "There is no quorum: %d of %d voters %s, and %d are needed"
	finding := Finding{
		Topic:    TopicServing,
		Severity: Critical,
		Headline: fmt.Sprintf(headline, answering, voters, verb, majority),
		Detail:   "No answer reaches " + m.ObservedBy + " from " + names(absent),
		Members:  truncateMembers(absent),
	}
	return finding, []Step{
		step("check the log of " + names(absent) + ", and start the server there"),
		step("if it is running, check the network of " + m.ObservedBy + ", and ask another member"),
	}
}

// recordUnreachable returns the finding and the steps for a member whose store or membership does not answer.
func (m *moment) recordUnreachable() (Finding, []Step) {
	store := "the cluster's record"
	if m.Fleet != nil {
		store = "the database"
	}

	finding := Finding{
		Topic:    TopicServing,
		Severity: Critical,
		Headline: m.ObservedBy + " cannot reach " + store,
		Members:  []string{m.ObservedBy},
	}
	return finding, []Step{step("check the log of " + m.ObservedBy + ", and its connection to " + store)}
}

// lastSeen returns the finding that marks a stale status, with the last run or rolling restart that it shows.
func (m *moment) lastSeen() Finding {
	finding := Finding{Topic: TopicStale, Severity: Warning, Headline: "This status may be outdated"}
	seenBy := "Last seen by " + m.ObservedBy + ": "
	switch {
	case FromJournal(&m.Status):
		finding.Severity = Info
		finding.Headline = "This status was read from the files next to " + m.ProgramPath
	case m.RollingRestart != nil && !Working(&m.Status):
		finding.Detail = seenBy + RestartFinding(&m.Status).Headline
	case m.Run != nil:
		finding.Detail = seenBy + m.runFinding().Headline
	default:
		finding.Detail = "No upgrade or restart has been seen by " + m.ObservedBy + " since its start"
	}
	return finding
}
