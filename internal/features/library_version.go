package features

import (
	"bytes"
	"strings"
)

// LibraryVersion is the version of this library. The newest heading of CHANGELOG.md has the same number.
const LibraryVersion = "0.8.0"

// Label states the library version in the list of features that a member reports, and that a binary answers to a probe.
// As a constant, it can also be found in the file of a binary.
const Label = labelPrefix + LibraryVersion + labelSuffix

const (
	labelPrefix = "leaderlast("
	labelSuffix = ")"

	maxLabel = 48 // bytes
)

// LibraryOf returns the library version that a list of features states, or "" if it has no [Label].
func LibraryOf(listed ...string) string {
	for _, name := range listed {
		if number := findNumber([]byte(name)); number != "" {
			return number
		}
	}
	return ""
}

// findNumber returns the first library version that text names in the form of [Label], or "".
func findNumber(text []byte) string {
	for {
		_, rest, found := bytes.Cut(text, []byte(labelPrefix))
		if !found {
			return ""
		}

		candidate := rest[:min(len(rest), maxLabel-len(labelPrefix))]
		number, _, closed := strings.Cut(string(candidate), labelSuffix)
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
