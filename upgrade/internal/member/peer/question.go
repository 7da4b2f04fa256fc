package peer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/replica"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A Question is what a member asks another about its replica and its leadership. The zero value only asks for a Reply.
// Old and new binaries exchange both, so fields are only added.
type Question struct {
	Progress bool `json:"progress,omitempty"` // asks it to catch up with the log, and read the record

	Traffic  *journal.LeaderBaseline `json:"traffic,omitempty"`  // of the leader, which still has the old binary
	Transfer string                  `json:"transfer,omitempty"` // this leader is about to transfer leadership
	Baseline string                  `json:"baseline,omitempty"` // asks for its Traffic of this run

	Expect   string `json:"expect,omitempty"`   // asks it to compute its checksum at this marker
	Checksum string `json:"checksum,omitempty"` // asks for that checksum, once it is computed
}

// A Reply answers a Question.
type Reply struct {
	Boot     string            `json:"boot"`
	Version  string            `json:"version"`
	Standing tracking.Standing `json:"standing,omitzero"`

	Rejections *replica.Rejections `json:"rejections,omitempty"` // nil if its state machine is not observed
	Checksums  bool                `json:"checksums,omitempty"`  // its state machine offers one
	Checksum   replica.Checksum    `json:"checksum,omitzero"`

	Traffic *journal.LeaderBaseline `json:"traffic,omitempty"` // see Question.Baseline

	Member  cluster.Member `json:"-"`
	Unknown bool           `json:"-"` // it does not know the question, so only Boot and Version are set
	Err     error          `json:"-"` // why there is no answer
}

// Question puts q to the other members at the same time, and returns a Reply for each; none if members cannot be asked.
func (o *Others) Question(ctx context.Context, members []cluster.Member, q Question) (replies []Reply) {
	if !o.Reachable() {
		return nil
	}
	all := make([]Reply, len(members))
	o.each(members, func(i int, m cluster.Member) {
		r, err := o.client.question(ctx, m, q)
		r.Member, r.Err = m, err
		all[i] = r
	})
	for _, r := range all {
		if r.Member.ID != "" {
			replies = append(replies, r)
		}
	}
	return replies
}

func (p Client) question(ctx context.Context, m cluster.Member, q Question) (r Reply, err error) {
	body, err := json.Marshal(q)
	if err != nil {
		return r, err
	}
	header := http.Header{"Content-Type": {"application/json"}}
	resp, err := p.do(ctx, http.MethodPost, m, "question", bytes.NewReader(body), header)
	if no := (*api.Refusal)(nil); errors.As(err, &no) && no.Kind == api.NotFound {
		report, err := p.report(ctx, m)
		return Reply{Boot: report.Boot, Version: report.Version, Unknown: true}, err
	}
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
func Voters(members []cluster.Member) (voters []cluster.Member) {
	for _, m := range members {
		if m.Voter && m.Healthy {
			voters = append(voters, m)
		}
	}
	return voters
}
