package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// Feed fetches the member m's copy of the signed list of releases, without verifying it. With fresh, m first polls the
// feed's source.
func (o *Others) Feed(ctx context.Context, m cluster.Member, fresh bool) (f peerapi.SignedFeed, err error) {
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

// RequireFeed checks the other members before an update policy is stored, and refuses as [Others.RequireAnswer] does.
func (o *Others) RequireFeed(ctx context.Context, v decide.View) error {
	const needBytes = 0 // a policy needs no space for an archive
	err := o.RequireAnswer(ctx, v, needBytes)

	// The usual remedies offer to exclude the member, which a policy cannot do.
	if refusal, ok := errors.AsType[*api.Refusal](err); ok {
		switch refusal.Reason {
		case reasons.MemberUnhealthy:
			refusal.Remedy = "bring it back, or remove it from the cluster"
		case reasons.EarlierVersion:
			refusal.Remedy = "install a newer release on it manually, or remove it from the cluster"
		}
	}
	return err
}
