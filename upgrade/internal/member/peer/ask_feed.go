package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
)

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
	const needBytes = 0 // a policy needs no space for an archive
	if err := o.RequireAnswer(ctx, v, needBytes); err != nil {
		if refusal := new(api.Refusal); errors.As(err, &refusal) && refusal.Reason == reasons.MemberUnhealthy {
			// The usual remedy offers to exclude the member, which a policy cannot do.
			refusal.Remedy = "bring it back, or remove it from the cluster"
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
