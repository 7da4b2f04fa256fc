package autoupdate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// recordKey is the key of sharedState in the record.
const recordKey = "feed"

// sharedState is the state of automatic updates in the record. Unknown fields are preserved.
type sharedState struct {
	Format   int               `json:"format"`
	Cluster  string            `json:"cluster"` // random; sets the position in a rollout; never leaves the cluster
	Policy   json.RawMessage   `json:"policy"`
	Tried    map[string]string `json:"tried"` // facts.tried, stored because the history is bounded
	Download *job              `json:"download"`

	Attempts map[string]attempts `json:"attempts"` // by version

	// RetryPolicy equals Policy if RetryRolledBack is set. The stored format keeps that option outside Policy.
	RetryPolicy json.RawMessage `json:"retry_policy"`
	FetchPolicy json.RawMessage `json:"fetch_policy"` // the same for Rollout.FetchByWave

	// Settings is the policy with the settings that its mode does not use, which are kept for a later mode that does.
	// Library version 0.7.0 may have replaced Policy since, so read it through settings.
	Settings api.FeedPolicy `json:"settings"`

	policy     api.FeedPolicy    // the decoded Policy; off if it cannot be read
	unreadable *tracking.Waiting // why Policy cannot be read
	fields     map[string]json.RawMessage
	rev        tracking.Revision
}

// settings returns the policy, with the settings of earlier modes that its mode does not use.
func (s *sharedState) settings() api.FeedPolicy { return rollout.WithUnused(s.policy, s.Settings) }

// A job is a download that is assigned to one member, with the options for staging the archive.
type job struct {
	api.FeedDownload
	ID     string   `json:"id"`
	Tries  int      `json:"tries,omitempty"` // earlier failed attempts
	Skip   []string `json:"skip,omitempty"`
	Forget []string `json:"forget,omitempty"`

	Note tracking.Note `json:"note,omitzero"` // the requester's note

	FetchByWave bool `json:"fetch_by_wave,omitempty"`

	// KnownRollback is when a fleet had last rolled the release back, as of the request; the zero time if it had not.
	// It is nil if that is not known.
	KnownRollback *time.Time `json:"known_rollback,omitempty"`
}

// running reports whether the download j exists, and has neither completed nor failed.
func (j *job) running() bool { return j != nil && j.Run == "" && j.Failed == nil }

// failedFor reports whether the download j exists, is for the archive with that digest, and has failed.
func (j *job) failedFor(digest string) bool { return j != nil && j.Failed != nil && j.Digest == digest }

// decodeShared parses the state of automatic updates that the members share. Without a stored policy, the mode is
// notify. If this binary cannot read the state, the mode is off and s.unreadable gives the reason.
func decodeShared(data []byte) (s sharedState) {
	s.policy.Mode = api.AutoNotify
	if len(data) == 0 {
		return s
	}
	if err := s.decode(data); err != nil {
		s.policy = api.FeedPolicy{Mode: api.AutoOff}
		s.unreadable = waiting(reasons.RecordUnavailable, "set the policy again",
			"the stored policy cannot be read by this binary: %v", err)
	}
	return s
}

// decode fills s from data, and validates its policy. After an error, s holds the fields that could be read.
func (s *sharedState) decode(data []byte) error {
	// s.fields keeps the raw fields, so that those unknown to this version are preserved.
	if err := errors.Join(json.Unmarshal(data, &s.fields), json.Unmarshal(data, s)); err != nil {
		return err
	}
	if s.Format > runstate.Format {
		return tracking.ErrFormat
	}
	if len(s.Policy) == 0 {
		return nil
	}
	return s.decodeStoredPolicy()
}

// decodeStoredPolicy fills s.policy from its JSON in s.Policy, and validates it.
func (s *sharedState) decodeStoredPolicy() error {
	decoder := json.NewDecoder(bytes.NewReader(s.Policy))
	decoder.DisallowUnknownFields() // a restriction from a newer version must not be ignored
	if err := decoder.Decode(&s.policy); err != nil {
		return err
	}

	// An option is on if its field holds an exact copy of the current policy.
	installs := s.policy.Mode == api.AutoInstall
	s.policy.RetryRolledBack = installs && bytes.Equal(s.Policy, s.RetryPolicy)
	s.policy.Rollout.FetchByWave = installs && bytes.Equal(s.Policy, s.FetchPolicy)
	return checkPolicy(s.policy)
}

// encode returns s as JSON, including the unknown fields that it was read with. It refuses a state in a newer format.
func (s sharedState) encode() ([]byte, error) {
	if s.Format > runstate.Format {
		return nil, tracking.ErrFormat
	}
	s.Format = runstate.Format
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

// loadShared reads the state of automatic updates from the record. The error is an *api.Refusal.
func (f *Follower) loadShared(ctx context.Context) (sharedState, error) {
	data, rev, err := f.c.Tracking.Load(ctx, recordKey)
	if err != nil {
		return sharedState{}, record.Unavailable(err)
	}
	s := decodeShared(data)
	s.rev = rev
	return s, nil
}

// updateShared applies edit to the state in the record, and writes the result if edit reports a change. It retries on
// conflicts, so edit may be called several times.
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
