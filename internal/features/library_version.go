package features

import (
	"bytes"
	"slices"
	"strings"
)

// LibraryVersion is the version of this library. The newest heading of CHANGELOG.md has the same number.
const LibraryVersion = "0.7.0"

// BeforeFeatures stands for the two library versions that list no features, and so report the same about themselves.
const BeforeFeatures = "0.1.0 or 0.2.0"

// LastUnnumbered is the newest library version that does not report its number.
const LastUnnumbered = "0.6.0"

// The number is reported as a name in the list of features. Every older library version either replaces that list, or
// leaves it marked as that of another process, so the number cannot outlive a rollback. As a constant, the name can
// also be found in the file of a binary.
const (
	numberPrefix = "leaderlast("
	numberSuffix = ")"
	ownNumber    = numberPrefix + LibraryVersion + numberSuffix

	maxNumber = 32 // bytes between the prefix and the suffix
)

// An unnumbered is a released library version that does not report its number.
type unnumbered struct {
	library string
	adds    []string // the features that it lists in addition to those of its predecessor

	// markers are strings that its binaries contain, and those of its predecessor do not. There are two, so that an
	// application with one such JSON tag of its own is not mistaken for the next version.
	markers []string
}

// unnumberedReleases returns the library versions without a number, oldest first. This table is frozen.
func unnumberedReleases() []unnumbered {
	return []unnumbered{
		{library: "0.1.0"},
		{library: "0.2.0", markers: []string{`json:"pause_after,`, `json:"args_sum`}},
		{
			library: "0.3.0",
			adds:    []string{PauseAfter, RollbackCheck, Feed, Bake, Waves},
			markers: []string{`json:"by_zone,`, `json:"features_of,`},
		},
		{
			library: "0.4.0",
			adds:    []string{FleetRollback, Retry, FetchByWave},
			markers: []string{`json:"from_archive,`, `json:"fetch_by_wave,`},
		},
		{
			library: "0.5.0",
			adds:    []string{Watch, Restart},
			markers: []string{`json:"leader_trial,`, `json:"rolling_restart,`},
		},
		{
			library: LastUnnumbered,
			adds:    []string{Snapshot, Installed},
			markers: []string{`json:"snapshot_of,`, `json:"crashes_of,`},
		},
	}
}

// unreleasedMarker is contained in the binaries that were built after LastUnnumbered.
const unreleasedMarker = `json:"no_return`

// LibraryOf returns the library version of the process that has listed the given features. The result is
// [BeforeFeatures] for an empty list, and "" for a list that has no number and is not that of a release.
func LibraryOf(listed []string) string {
	if len(listed) == 0 {
		return BeforeFeatures
	}
	for _, name := range listed {
		if number := findNumber([]byte(name)); number != "" {
			return number
		}
	}

	var ofRelease []string
	for _, release := range unnumberedReleases() {
		ofRelease = append(ofRelease, release.adds...)
		if slices.Equal(listed, ofRelease) {
			return release.library
		}
	}
	return ""
}

// findNumber returns the first library version that text names in the form of ownNumber, or "".
func findNumber(text []byte) string {
	for {
		_, rest, found := bytes.Cut(text, []byte(numberPrefix))
		if !found {
			return ""
		}

		candidate := rest[:min(len(rest), maxNumber+len(numberSuffix))]
		number, _, closed := strings.Cut(string(candidate), numberSuffix)
		if closed && isNumber(number) {
			return number
		}
		text = rest
	}
}

// isNumber reports whether text has the form of a library version, such as 0.7.0 or 1.0.0-rc.1.
func isNumber(text string) bool {
	const digitsAndDots = "0123456789."
	release, preRelease, _ := strings.Cut(text, "-")
	isRelease := strings.Count(release, ".") == 2 && strings.Trim(release, digitsAndDots) == ""
	return isRelease && strings.Trim(preRelease, digitsAndDots+"abcdefghijklmnopqrstuvwxyz") == ""
}

// Library returns the library version with which b was built, or "" if that is not certain, as for a compressed binary
// that has not been probed. It never starts the file.
func (b Binary) Library() (string, error) {
	if listed, _ := b.probeAnswer(); len(listed) > 0 {
		return LibraryOf(listed), nil
	}

	probe, _ := markerOf(Probe)
	buildSettings, _ := markerOf(BuildSettings)
	wanted := []string{probe.text, buildSettings.text, unreleasedMarker}
	for _, release := range unnumberedReleases() {
		wanted = append(wanted, release.markers...)
	}

	number := ""
	found := map[string]bool{}
	longest := len(numberPrefix) + maxNumber + len(numberSuffix) // no marker is longer
	_, err := b.scan(longest, func(window []byte) bool {
		for _, text := range wanted {
			found[text] = found[text] || bytes.Contains(window, []byte(text))
		}
		number = findNumber(window)
		return number != ""
	})
	if number != "" || err != nil {
		return number, err
	}

	// A missing marker proves something only in a plain Go binary that has this library.
	if !found[probe.text] || !found[buildSettings.text] || found[unreleasedMarker] {
		return "", nil
	}
	return releaseWithMarkers(found), nil
}

// releaseWithMarkers returns the unnumbered release whose binaries contain exactly the markers that were found, or "".
func releaseWithMarkers(found map[string]bool) (library string) {
	older := false // a marker of an earlier release is missing
	for _, release := range unnumberedReleases() {
		present := 0
		for _, text := range release.markers {
			if found[text] {
				present++
			}
		}

		switch {
		case present == len(release.markers) && !older:
			library = release.library
		case present == 0:
			older = true
		default:
			return ""
		}
	}
	return library
}
