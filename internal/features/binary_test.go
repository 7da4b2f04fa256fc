package features

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

// write returns a binary with the given content, which has not been probed yet.
func write(t *testing.T, content string) Binary {
	t.Helper()
	path := filepath.Join(t.TempDir(), "server")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return Binary{Path: path, Probes: new(Probes)}
}

func TestSupports(t *testing.T) {
	const compressed = "\x00\x01\x02"
	tests := []struct {
		name    string
		content string
		probed  bool
		listed  string
		feature string
		want    bool
	}{
		{name: "a marker without a probe", content: `x json:"by_zone,omitempty"`, feature: Waves, want: true},
		{name: "no marker and no probe", content: compressed, feature: Waves, want: false},
		{name: "a feature that has no marker", content: Drain, feature: Drain, want: false},
		{
			name: "a compressed binary lists the feature", content: compressed, probed: true, listed: "feed data-copies",
			feature: DataCopies, want: true,
		},
		{
			name: "an application's tag imitates the marker", content: `json:"leader_trial,`, probed: true, listed: "waves",
			feature: Watch, want: false,
		},
		{
			name: "the oldest releases list nothing", content: `json:"by_zone,`, probed: true, listed: "",
			feature: Waves, want: false,
		},
		{
			name: "a release has the feature without listing it", content: `json:"args_sum"`, probed: true, listed: "waves",
			feature: ArgsSum, want: true,
		},
		{
			name: "an answer does not replace the search before a probe", content: compressed, probed: true,
			listed: strings.Join(OfBinaries(), " "), feature: Probe, want: false,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			binary := write(t, test.content)
			if test.probed {
				binary.Remember(test.listed)
			}

			got, err := binary.Supports(test.feature)

			if got != test.want || err != nil {
				t.Errorf("Supports(%q) = %v, %v; want %v", test.feature, got, err, test.want)
			}
		})
	}
}

// The engine probes a copy and knows its digest. A restart method has only the path of the installed file.
func TestAnswerBelongsToTheContent(t *testing.T) {
	probes := new(Probes)
	const digestOfProbed = "sha256:121db6618cc2971589a5ea91de4b16e333b4d1c1d8e0946485f439b4666ef57f"
	Binary{Digest: digestOfProbed, Probes: probes}.Remember(SocketAliases)
	ctx := WithProbes(context.Background(), probes)

	for content, want := range map[string]bool{"probed": true, "another file": false} {
		got, err := At(ctx, write(t, content).Path).Supports(SocketAliases)
		if got != want || err != nil {
			t.Errorf("%s: got %v, %v; want %v", content, got, err, want)
		}
	}
}

func TestUnreadableFileIsNotRemembered(t *testing.T) {
	binary := Binary{Path: filepath.Join(t.TempDir(), "server"), Digest: "sha256:1", Probes: new(Probes)}
	if got, err := binary.Supports(DataCopies); got || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing: got %v, %v; want false and fs.ErrNotExist", got, err)
	}

	binary.Path = write(t, `json:"replicated_data`).Path
	if got, err := binary.Supports(DataCopies); !got || err != nil {
		t.Errorf("present: got %v, %v; want true", got, err)
	}
}

func TestMarkerIsFoundAcrossReads(t *testing.T) {
	binary := Binary{Open: func() (io.ReadCloser, error) {
		return io.NopCloser(iotest.OneByteReader(strings.NewReader(`json:"by_json:"by_zone,`))), nil
	}}

	if got, err := binary.Supports(Waves); !got || err != nil {
		t.Errorf("got %v, %v; want true", got, err)
	}
}

// This test binary links the table of markers, as does a server that uses only package restart. Neither answers a probe.
func TestTableDoesNotMarkItsOwnBinaryForProbes(t *testing.T) {
	if got, err := (Binary{Path: os.Args[0]}).Supports(Probe); got || err != nil {
		t.Errorf("got %v, %v; want false", got, err)
	}
}

// Every binary with this library would otherwise count as a plain Go binary, even after obfuscation.
func TestBuildSettingsMarkerIsNoConstant(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(self)
	if err != nil {
		t.Fatal(err)
	}

	// The build settings are followed by further ones, and a constant is not.
	marker, _ := markerOf(BuildSettings)
	all := strings.Count(string(content), marker.text)
	inSettings := strings.Count(string(content), marker.text+"build\t")
	if all != inSettings {
		t.Errorf("the marker occurs %d times, but only %d times in the build settings", all, inSettings)
	}
}
