package autoupdate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
)

// recordKey is that of shared in the record. Earlier versions leave it alone.
const recordKey = "feed"

// sharedState is what all members know. Fields of later versions are kept.
type sharedState struct {
	Format   int               `json:"format"`
	Cluster  string            `json:"cluster"` // random; it gives the place in a roll-out, and never leaves the cluster
	Policy   json.RawMessage   `json:"policy"`
	Tried    map[string]string `json:"tried"` // as in facts: the history forgets
	Download *job              `json:"download"`

	Attempts map[string]attempts `json:"attempts"` // by version; earlier versions go by Tried alone

	// RetryPolicy equals Policy if that has RetryRolledBack. Inside Policy, the option would turn automatic updates off
	// after a rollback to an earlier version, which cannot read it. A policy that such a version sets cancels it.
	RetryPolicy json.RawMessage `json:"retry_policy"`
	FetchPolicy json.RawMessage `json:"fetch_policy"` // the same for Rollout.FetchByWave

	policy     api.FeedPolicy    // off, if it cannot be read
	unreadable *tracking.Waiting // why it cannot
	fields     map[string]json.RawMessage
	rev        tracking.Revision
}

// A job is a download, and what is to be done with it.
type job struct {
	api.FeedDownload
	ID     string   `json:"id"`
	Tries  int      `json:"tries,omitempty"` // that have failed before
	Skip   []string `json:"skip,omitempty"`
	Forget []string `json:"forget,omitempty"`

	Note tracking.Note `json:"note,omitzero"` // of By

	FetchByWave bool `json:"fetch_by_wave,omitempty"`
}

func (j *job) running() bool { return j != nil && j.Run == "" && j.Failed == nil }

func decodeShared(data []byte) (s sharedState) {
	s.policy.Mode = api.AutoNotify
	if len(data) == 0 {
		return s
	}
	err := errors.Join(json.Unmarshal(data, &s.fields), json.Unmarshal(data, &s))
	if err == nil && s.Format > tracking.Format {
		err = tracking.ErrFormat
	}
	if err == nil && len(s.Policy) > 0 {
		d := json.NewDecoder(bytes.NewReader(s.Policy))
		d.DisallowUnknownFields() // a rule of a later version must not be passed over
		if err = d.Decode(&s.policy); err == nil {
			s.policy.RetryRolledBack = s.policy.Mode == api.AutoInstall && bytes.Equal(s.Policy, s.RetryPolicy)
			s.policy.Rollout.FetchByWave = s.policy.Mode == api.AutoInstall && bytes.Equal(s.Policy, s.FetchPolicy)
			err = checkPolicy(s.policy)
		}
	}
	if err != nil {
		s.policy = api.FeedPolicy{Mode: api.AutoOff}
		s.unreadable = waiting(reasons.RecordUnavailable, "set the policy again", "the stored policy cannot be read by this binary: %v", err)
	}
	return s
}

func (s sharedState) encode() ([]byte, error) {
	if s.Format > tracking.Format {
		return nil, tracking.ErrFormat
	}
	s.Format = tracking.Format
	data, err := json.Marshal(s)
	fields := maps.Clone(s.fields)
	if err == nil {
		err = json.Unmarshal(data, &fields)
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}

// loadShared reads the shared value. The error is a refusal.
func (f *Follower) loadShared(ctx context.Context) (sharedState, error) {
	data, rev, err := f.c.Tracking.Load(ctx, recordKey)
	if err != nil {
		return sharedState{}, record.Unavailable(err)
	}
	s := decodeShared(data)
	s.rev = rev
	return s, nil
}

// updateShared writes what edit makes of the shared value, if that reports a change. edit may be called many times.
func (f *Follower) updateShared(ctx context.Context, edit func(*sharedState) (changed bool, err error)) error {
	for {
		s, err := f.loadShared(ctx)
		if err != nil {
			return err
		}
		if changed, err := edit(&s); err != nil || !changed {
			return err
		}
		data, err := s.encode()
		if err == nil {
			_, err = f.c.Tracking.Swap(ctx, recordKey, s.rev, data)
		}
		if err == nil {
			return nil
		}
		if !errors.Is(err, tracking.ErrConflict) {
			return record.Unavailable(fmt.Errorf("upgrade: write %s: %w", recordKey, err))
		}
	}
}
