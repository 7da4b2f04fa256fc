package peer_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/statusof"
)

// The record has the report of a current process, but the member has been rolled back since.
func TestAnswerReplacesTheLibraryVersion(t *testing.T) {
	const oldest = `"features":["waves","leaderlast(0.7.0)"]`
	tests := []struct {
		name    string
		healthy bool
		fields  string
		want    string
	}{
		{name: "it states a number", healthy: true, fields: oldest, want: "0.7.0"},
		{name: "it states none", healthy: true, fields: `"features":["waves"]`, want: ""},
		{name: "it has just come back", healthy: false, fields: oldest + `,"ready":true`, want: "0.7.0"},
		{name: "it is cut off in its trial", healthy: false, fields: oldest + `,"on_trial":true`, want: "0.7.0"},
	}
	for _, test := range tests {
		v := pair(runstate.Report{Boot: "b", Features: []string{features.Label}, FeaturesOf: "b"})
		v.Members[1].Healthy = test.healthy
		others := askingM2(func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `{"member":"m2","boot":"c",`+test.fields+`}`)
		})

		if test.healthy {
			others.Versions(t.Context(), &v)
		} else {
			others.ProbeUnhealthy(t.Context(), &v, nil, peer.IsReady)
		}

		if got := statusof.Member(&v, v.Members[1]).LibraryVersion; got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestLibraryVersionOfAMemberThatWasNotAsked(t *testing.T) {
	current := []string{features.Label}
	tests := []struct {
		name   string
		report runstate.Report
		want   string
	}{
		{name: "no report", want: ""},
		{
			name:   "its own list",
			report: runstate.Report{Boot: "b", Features: current, FeaturesOf: "b"},
			want:   features.LibraryVersion,
		},
		{
			name:   "a list that an older binary has preserved",
			report: runstate.Report{Boot: "c", Features: current, FeaturesOf: "b"},
			want:   "",
		},
	}
	for _, test := range tests {
		v := pair(test.report)
		if got := statusof.Member(&v, v.Members[1]).LibraryVersion; got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}
