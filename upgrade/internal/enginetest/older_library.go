package enginetest

import (
	"bytes"
	"context"
	"io"
	"net/http"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
)

// withoutLabel returns data without the number of the library, as a version that is too old would have written it.
func withoutLabel(data []byte) []byte { return bytes.ReplaceAll(data, []byte(features.Label), nil) }

// An OlderLibraryWire is a transport on which members state no library version.
type OlderLibraryWire struct {
	http.RoundTripper
	Member string // "" for all members
}

// RoundTrip implements http.RoundTripper.
func (w OlderLibraryWire) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := w.RoundTripper.RoundTrip(r)
	if err != nil || (w.Member != "" && r.URL.Hostname() != w.Member) {
		return resp, err
	}

	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	resp.Body = io.NopCloser(bytes.NewReader(withoutLabel(body)))
	return resp, err
}

// An OlderLibraryStore is the record of a member that states no library version in its report.
type OlderLibraryStore struct{ tracking.Store }

// Swap implements tracking.Store.
func (s OlderLibraryStore) Swap(ctx context.Context, key string, old tracking.Revision,
	value []byte) (tracking.Revision, error) {
	return s.Store.Swap(ctx, key, old, withoutLabel(value))
}

// An OlderLibraryFleet is the fleet of a member that states no library version in its report.
type OlderLibraryFleet struct{ upgrade.Fleet }

// Record implements upgrade.Fleet.
func (f OlderLibraryFleet) Record() tracking.Store { return OlderLibraryStore{f.Fleet.Record()} }
