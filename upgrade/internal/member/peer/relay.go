package peer

import (
	"context"
	"errors"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// A Relay carries requests between members that cannot connect to each other; see package fleet. Each method addresses
// all the given members at once, and omits those that do not answer from its result.
type Relay interface {
	Reports(ctx context.Context, members []cluster.Member) map[string]peerapi.Report
	Check(ctx context.Context, members []cluster.Member, opt api.CheckOptions) map[string]Answer
	CheckRestart(ctx context.Context, members []cluster.Member, want *tracking.Restart) map[string]Answer
	EndBake(ctx context.Context, members []cluster.Member) map[string]Answer
	NudgeAll()
}

// An Answer is a member's response to a request through a Relay.
type Answer struct {
	Report    api.CheckReport `json:"report,omitzero"`
	Objection *Objection      `json:"objection,omitempty"`
	Error     string          `json:"error,omitempty"`
}

// Relayed reports whether requests to other members go through the shared database, as in a fleet, instead of over
// HTTP.
func (o *Others) Relayed() bool { return o.relay != nil }

// errNoAnswer means that a member has not answered through the Relay.
var errNoAnswer = errors.New("no answer in time")

// checker returns a function that gets the check results of one of members. If requests go through the shared database
// (a Relay), checker first asks all members at once. Otherwise each call of the function sends a request.
func (o *Others) checker(ctx context.Context, members []cluster.Member,
	opt api.CheckOptions) func(cluster.Member) (api.CheckReport, error) {
	if !o.Relayed() {
		return func(m cluster.Member) (api.CheckReport, error) { return o.checkOne(ctx, m, opt) }
	}

	answers := o.relay.Check(ctx, members, opt)
	return func(m cluster.Member) (api.CheckReport, error) {
		a, answered := answers[string(m.ID)]
		switch {
		case !answered:
			return a.Report, errNoAnswer
		case a.Error != "":
			return a.Report, errors.New(a.Error)
		}
		for i := range a.Report.Checks { // don't trust the member IDs in the answer
			a.Report.Checks[i].Member = string(m.ID)
		}
		return a.Report, nil
	}
}

// relayedReports gets the members' reports from a fleet's shared database, in the order of members. Members without a
// report are omitted.
func (o *Others) relayedReports(ctx context.Context, members []cluster.Member) (answers []answer) {
	reports := o.relay.Reports(ctx, members)
	for _, m := range members {
		if r, found := reports[string(m.ID)]; found {
			answers = append(answers, answer{member: m, report: r})
		}
	}
	return answers
}
