package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

// Ask returns the reports of those other members that answer within a second, by ID.
func (o *Others) Ask(ctx context.Context, members []cluster.Member) map[string]api.PeerReport {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	answers := map[string]api.PeerReport{}
	for _, a := range o.reports(ctx, members) {
		if a.err == nil {
			answers[a.report.Member] = a.report
		}
	}
	return answers
}

// Feed fetches the member m's copy of the signed list of releases, without verifying it. With fresh, m first polls the
// feed's source.
func (o *Others) Feed(ctx context.Context, m cluster.Member, fresh bool) (f api.SignedFeed, err error) {
	method := http.MethodGet
	if fresh {
		method = http.MethodPost
	}
	resp, err := o.client.do(ctx, method, m, "feed", nil, nil)
	if err != nil {
		return f, err
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxCheckReply)).Decode(&f); err != nil {
		return f, fmt.Errorf("upgrade: %s: its feed: %w", nameAndAddr(m), err)
	}
	return f, nil
}

// RequireFeed checks the other members before the update policy p is stored. It returns a refusal if one does not
// respond or cannot read the record, or has a library version that would ignore p as the leader.
func (o *Others) RequireFeed(ctx context.Context, v decide.View, p api.FeedPolicy) error {
	if err := o.RequireAnswer(ctx, v, 0); err != nil {
		if no := new(api.Refusal); errors.As(err, &no) && no.Reason == reasons.MemberUnhealthy {
			no.Remedy = "bring it back, or remove it from the cluster" // a policy cannot leave a member out
		}
		return err
	}

	feature := features.Feed
	ignored := "the policy"
	if p.RetryRolledBack {
		feature = features.Retry
		ignored = "--retry-rolled-back"
	}
	for _, a := range o.reports(ctx, v.Members) {
		if slices.Contains(a.report.Features, feature) {
			continue
		}
		id := string(a.member.ID)
		return &api.Refusal{
			Kind:    api.Unsupported,
			Reason:  reasons.EarlierVersion,
			Member:  id,
			Message: id + " has an earlier version of the library, which would ignore " + ignored + " as the leader",
			Remedy:  "upgrade all members first, with latest or an archive",
		}
	}
	return nil
}

// EndBake asks the other members to end their bake time, the period after an upgrade in which failures still trigger a
// rollback. It returns the IDs of those that have not confirmed.
func (o *Others) EndBake(ctx context.Context, members []cluster.Member) (unconfirmed []string) {
	var relayed map[string]Answer
	if o.Relayed() {
		relayed = o.relay.EndBake(ctx, members)
	}

	ctx, cancel := context.WithTimeout(ctx, 5*askTimeout)
	defer cancel()
	failed := make([]bool, len(members))
	o.each(members, func(i int, m cluster.Member) {
		if o.Relayed() {
			answer, answered := relayed[string(m.ID)]
			failed[i] = !answered || answer.Error != ""
			return
		}

		resp, err := o.client.do(ctx, http.MethodDelete, m, "bake", nil, nil)
		if err != nil {
			failed[i] = true
			return
		}
		resp.Body.Close()
	})

	for i, m := range members {
		if failed[i] {
			unconfirmed = append(unconfirmed, string(m.ID))
		}
	}
	return unconfirmed
}
