package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// markedFeatures lists the features that have a marker, with the first release that has each.
func markedFeatures() map[string]string {
	return map[string]string{
		features.ArgsSum:          committest.Second,
		features.Waves:            committest.Third,
		features.DataCopies:       committest.Third,
		features.OutputTrace:      committest.Third,
		features.SocketAliases:    committest.Third,
		features.FleetRollback:    committest.Fourth,
		features.Watch:            committest.Fifth,
		features.Restart:          committest.Fifth,
		features.OptionalUpgrades: committest.Fifth,
		features.Snapshot:         committest.Sixth,
	}
}

// probeFeatures starts the binary at path as a probe, and returns the features that it lists.
func probeFeatures(t *testing.T, path string) string {
	t.Helper()
	out, err := os.Create(filepath.Join(t.TempDir(), "answer"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()

	probe := exec.Command(path)
	probe.Env = []string{"LEADERLAST_PROBE=3:nonce"}
	probe.ExtraFiles = []*os.File{out}
	if err := probe.Run(); err != nil {
		t.Fatal(err)
	}

	text, err := os.ReadFile(out.Name())
	if err != nil {
		t.Fatal(err)
	}
	var answer struct{ Features string }
	if err := json.Unmarshal(text, &answer); err != nil {
		t.Fatal(err)
	}
	return answer.Features
}

func TestFeaturesOfReleasedBinaries(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	committest.Each(t, func(t *testing.T, commit string) {
		path := committest.Build(t, builds.dir, commit, "examples/server", "main.version=1.0.0")
		searched := features.Binary{Path: path}
		probed := features.Binary{Path: path, Probes: new(features.Probes)}
		probed.Remember(probeFeatures(t, path))

		for feature, since := range markedFeatures() {
			want := !committest.Before(commit, since)
			if got, err := searched.Supports(feature); got != want || err != nil {
				t.Errorf("%s without a probe: got %v, %v; want %v", feature, got, err, want)
			}
			if got, err := probed.Supports(feature); got != want || err != nil {
				t.Errorf("%s after a probe: got %v, %v; want %v", feature, got, err, want)
			}
		}

		wantLibrary(t, searched, committest.Number(commit))
		wantLibrary(t, probed, committest.Number(commit))
	})
}

// Released binaries search for the markers, even after a probe.
func TestCurrentBinaryHasAllMarkers(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	binary := features.Binary{Path: filepath.Join(built(t, "1.1.0"), "kvd")}

	for feature := range markedFeatures() {
		if got, err := binary.Supports(feature); !got || err != nil {
			t.Errorf("%s: got %v, %v; want true", feature, got, err)
		}
	}
}

func TestCurrentBinaryListsAllFeatures(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()

	listed := strings.Fields(probeFeatures(t, filepath.Join(built(t, "1.1.0"), "kvd")))

	for feature := range markedFeatures() {
		if !slices.Contains(listed, feature) {
			t.Errorf("the probe lists %q, without %s", listed, feature)
		}
	}
}

func TestCurrentBinaryShowsItsLibraryVersion(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	path := filepath.Join(built(t, "1.1.0"), "kvd")

	wantLibrary(t, features.Binary{Path: path}, features.LibraryVersion)
	if got := features.LibraryOf(strings.Fields(probeFeatures(t, path))); got != features.LibraryVersion {
		t.Errorf("the probe reports the library version %q, want %q", got, features.LibraryVersion)
	}
}

func wantLibrary(t *testing.T, binary features.Binary, want string) {
	t.Helper()
	if got, err := binary.Library(); got != want || err != nil {
		t.Errorf("the library version is %q, %v; want %q", got, err, want)
	}
}
