package features

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

func TestLibraryVersionHeadsTheChangelog(t *testing.T) {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}

	newest := regexp.MustCompile(`(?m)^## (\d\S*) \(\d{4}-\d\d-\d\d`).FindSubmatch(changelog)

	if newest == nil || string(newest[1]) != LibraryVersion {
		t.Errorf("the newest release in CHANGELOG.md is %q, but LibraryVersion is %s", newest, LibraryVersion)
	}
}

func TestLibraryOf(t *testing.T) {
	const third = "pause-after rollback-check feed bake waves"
	const sixth = third + " fleet-rollback retry fetch-by-wave watch restart snapshot installed"
	tests := []struct {
		name   string
		listed string
		want   string
	}{
		{name: "this member", listed: strings.Join(OfMembers(), " "), want: LibraryVersion},
		{name: "this binary", listed: strings.Join(OfBinaries(), " "), want: LibraryVersion},
		{name: "a later release", listed: "waves leaderlast(1.10.0-rc.1) other", want: "1.10.0-rc.1"},
		{name: "no features", listed: "", want: BeforeFeatures},
		{name: "the first with features", listed: third, want: "0.3.0"},
		{name: "the last without a number", listed: sixth, want: "0.6.0"},
		{name: "a build between two releases", listed: third + " fleet-rollback", want: ""},
		{name: "a build after the last without a number", listed: sixth + " drain", want: ""},
		{name: "a number with an escape sequence", listed: "leaderlast(0.8.0-\x1b[2J)", want: ""},
	}
	for _, test := range tests {
		if got := LibraryOf(strings.Fields(test.listed)); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestLibraryOfAFile(t *testing.T) {
	probe, _ := markerOf(Probe)
	buildSettings, _ := markerOf(BuildSettings)
	first := probe.text + buildSettings.text
	second := first + `json:"pause_after, json:"args_sum`
	tests := []struct {
		name    string
		content string
		listed  string // in a probe, unless it is ""
		want    string
	}{
		{name: "a number after a stray prefix", content: second + "leaderlast(x leaderlast(0.9.1)0", want: "0.9.1"},
		{name: "no markers", content: first, want: "0.1.0"},
		{name: "the markers of a release", content: second, want: "0.2.0"},
		{name: "an application's tag imitates a marker", content: second + `json:"by_zone,`, want: ""},
		{name: "a gap in the markers", content: second + `json:"snapshot_of, json:"crashes_of,`, want: ""},
		{name: "an unreleased build", content: second + unreleasedMarker, want: ""},
		{name: "a Go binary without the library", content: buildSettings.text, want: ""},
		{name: "a script that answers probes", content: probe.text, want: ""},
		{name: "compressed", content: "\x00\x01", want: ""},
		{name: "compressed and probed", content: "\x00\x01", listed: "waves leaderlast(0.8.0)", want: "0.8.0"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			binary := Binary{Probes: new(Probes), Open: func() (io.ReadCloser, error) {
				return io.NopCloser(iotest.OneByteReader(strings.NewReader(test.content))), nil
			}}
			if test.listed != "" {
				binary.Remember(test.listed)
			}

			if got, err := binary.Library(); got != test.want || err != nil {
				t.Errorf("got %q, %v; want %q", got, err, test.want)
			}
		})
	}
}

func TestLibraryOfAMissingFile(t *testing.T) {
	got, err := Binary{Path: filepath.Join(t.TempDir(), "server")}.Library()
	if got != "" || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %q, %v; want fs.ErrNotExist", got, err)
	}
}

func TestLacksOf(t *testing.T) {
	tests := []struct {
		name    string
		library string
		setup   Setup
		role    Role
		about   string
		want    bool
	}{
		{name: "current", library: LibraryVersion, setup: AnySetup, role: AnyRole, want: false},
		{name: "newer", library: "0.10.0", setup: AnySetup, role: AnyRole, want: false},
		{name: "unknown", library: "", setup: AnySetup, role: AnyRole, want: false},
		{name: "the last that lacks it", library: "0.6.0", setup: Cluster, role: Running, about: "drain", want: true},
		{name: "an older one", library: BeforeFeatures, setup: Cluster, role: Running, about: "drain", want: true},
		{name: "another setup", library: "0.6.0", setup: Standalone, role: Running, about: "drain", want: false},
		{name: "its role", library: "0.6.0", setup: Cluster, role: New, about: "snapshot-trial", want: true},
		{name: "another role", library: "0.6.0", setup: Cluster, role: Running, about: "snapshot-trial", want: false},
		{name: "before the first", library: "0.5.0", setup: Cluster, role: New, about: "snapshot-trial", want: false},
	}
	for _, test := range tests {
		lacks := LacksOf(test.library, test.setup, test.role)
		got := slices.ContainsFunc(lacks, func(text string) bool { return strings.Contains(text, test.about) })
		if got != test.want {
			t.Errorf("%s: got %q; want one about %q: %v", test.name, lacks, test.about, test.want)
		}
	}
}
