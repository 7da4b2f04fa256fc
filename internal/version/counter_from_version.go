package version

import (
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/lazy"
)

// Numbers returns the major, minor and patch numbers of v. ok is false if v is not a version or has more than three
// numbers.
func Numbers(v string) (n [3]uint64, ok bool) {
	x, ok := parse(v)
	copy(n[:], x.numbers)
	return n, ok && len(x.numbers) <= len(n)
}

// Prerelease reports whether v is known to be a pre-release, such as 1.2.0-rc1.
func Prerelease(v string) bool {
	x, ok := parse(v)
	return ok && isPrereleaseSuffix(x.pre)
}

var buildNumber = lazy.Regexp(`^(r|rev|b|build)[-_.]?\d+$`)

// Final reports whether v is known not to be a pre-release: it has only numbers and perhaps build metadata, or is a
// build number such as r57.
func Final(v string) bool {
	x, ok := parse(v)
	if !ok {
		return buildNumber().MatchString(strings.ToLower(v))
	}
	return x.pre == "" && (x.rest == "" || x.rest[0] == '+')
}

// Counter returns a number that is in the same order as the versions: major×10¹² + minor×10⁸ + patch×10⁴, plus 9999
// for a release, or less for alpha, beta and rc with a number up to 2999. ok is false for any other version, and if
// major is above 8999, or minor or patch above 9999.
func Counter(v string) (counter uint64, ok bool) {
	numbers, ok := Numbers(v)
	major, minor, patch := numbers[0], numbers[1], numbers[2]
	if !ok || major > 8999 || max(minor, patch) > 9999 {
		return 0, false
	}

	// A build with commits after its tag, or with local changes, has no place in the order. parsed.rest holds the
	// suffixes that show this, and any build metadata ("+..."), which is ignored.
	parsed, _ := parse(v)
	onlyBuildMetadata := parsed.rest == "" || parsed.rest[0] == '+'
	if parsed.commits > 0 || !onlyBuildMetadata {
		return 0, false
	}

	counter = major*1e12 + minor*1e8 + patch*1e4
	if parsed.pre == "" {
		return counter + 9999, true
	}

	// A pre-release is a stage and an optional number. stageRank is 1 to 3 for alpha, beta and rc, and otherwise 0.
	words := tokens(parsed.pre)
	if len(words) == 0 || len(words) > 2 || stageRank(words[0]) == 0 {
		return 0, false
	}

	// Each stage has 3001 values: the first for no number, and then one for each number from 0 to 2999.
	counter += uint64(stageRank(words[0])-1) * 3001
	if len(words) == 1 {
		return counter, true
	}
	number, err := strconv.ParseUint(words[1], 10, 64)
	return counter + number + 1, err == nil && number < 3000
}
