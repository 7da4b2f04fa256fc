package peer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A Question is a request to another member about its replica or its leadership. The zero value only requests a Reply.
// Old and new binaries exchange both types, so fields may only be added.
type Question struct {
	Progress bool `json:"progress,omitempty"` // asks the receiver to catch up with the log, and read the record

	// The traffic of the leader, which still has the old binary.
	Traffic  *journal.LeaderBaseline `json:"traffic,omitempty"`
	Transfer string                  `json:"transfer,omitempty"` // this leader is about to transfer leadership
	Baseline string                  `json:"baseline,omitempty"` // requests the stored Traffic of this run

	WarmUp time.Duration `json:"warm_up,omitempty"` // the leader warms up, so failures prove nothing for this long

	Expect   string `json:"expect,omitempty"`   // asks the receiver to compute its checksum at this marker
	Checksum string `json:"checksum,omitempty"` // asks for that checksum, once it is computed

	Results bool `json:"results,omitempty"` // asks for Reply.Results

	OutvotedBy []string `json:"outvoted_by,omitempty"` // a majority, whose checksum differs from the receiver's

	Restart *tracking.Restart `json:"restart,omitempty"` // asks for the receiver's Objection to this rolling restart
}

// A Reply answers a Question.
type Reply struct {
	Boot     string            `json:"boot"`
	Version  string            `json:"version"`
	Standing runstate.Standing `json:"standing,omitzero"`

	Rejections *replica.Rejections `json:"rejections,omitempty"` // nil if its state machine is not observed
	Results    *replica.Results    `json:"results,omitempty"`
	Checksums  bool                `json:"checksums,omitempty"` // its state machine supports checksums
	Checksum   replica.Checksum    `json:"checksum,omitzero"`

	Disputed bool     `json:"disputed,omitempty"` // a rollback has changed its state, so it outvotes nobody
	Corrupts bool     `json:"corrupts,omitempty"` // its running release has damaged its state
	Failed   []string `json:"failed,omitempty"`   // the versions that have failed there as the leader

	Traffic *journal.LeaderBaseline `json:"traffic,omitempty"` // see Question.Baseline

	Outage int `json:"outage,omitempty"` // a rule.Verdict; see canary.Analyzer.Outage

	Objection *Objection `json:"objection,omitempty"` // see Question.Restart

	Member cluster.Member `json:"-"`
	Err    error          `json:"-"` // why there is no answer
}

// Report returns the facts of r that the record otherwise has in the member's report.
func (r *Reply) Report() runstate.Report {
	return runstate.Report{Boot: r.Boot, Version: r.Version, Standing: r.Standing}
}

// Stopping reports whether the member has refused the question because it is shutting down.
func (r *Reply) Stopping() bool {
	var no *api.Refusal
	return errors.As(r.Err, &no) && no.Reason == reasons.ServerEnds
}

// Question sends q, a request about replication or leadership, to the other members concurrently, and returns a Reply
// for each. It returns nil if there is no client for direct requests.
func (o *Others) Question(ctx context.Context, members []cluster.Member, q Question) []Reply {
	if !o.HasClient() {
		return nil
	}
	all := make([]Reply, len(members))
	o.each(members, func(i int, m cluster.Member) {
		r, err := o.client.question(ctx, m, q)
		r.Member = m
		r.Err = err
		all[i] = r
	})
	return slices.DeleteFunc(all, func(r Reply) bool { return r.Member.ID == "" })
}

// question sends q to m.
func (p Client) question(ctx context.Context, m cluster.Member, q Question) (r Reply, err error) {
	body, err := json.Marshal(q)
	if err != nil {
		return r, err
	}
	header := http.Header{"Content-Type": {"application/json"}}
	resp, err := p.do(ctx, http.MethodPost, m, "question", bytes.NewReader(body), header)
	if err != nil {
		return r, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxPeerReply)).Decode(&r); err != nil {
		return Reply{}, fmt.Errorf("upgrade: %s: its reply: %w", nameAndAddr(m), err)
	}
	return r, nil
}

// Voters returns the healthy voters among members.
func Voters(members []cluster.Member) []cluster.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m cluster.Member) bool { return !m.Voter || !m.Healthy })
}
