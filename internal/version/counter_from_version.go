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

	parsed, _ := parse(v)
	if parsed.isUntagged() {
		return 0, false
	}

	counter = major*1e12 + minor*1e8 + patch*1e4
	if parsed.pre == "" {
		return counter + 9999, true
	}

	words := tokens(parsed.pre)
	if !isStageAndNumber(words) {
		return 0, false
	}
	offset, ok := prereleaseOffset(words)
	return counter + offset, ok
}

// isUntagged reports whether v is a build with commits after its tag, or with local changes. Any suffix in v.rest shows
// that, except for build metadata ("+...").
func (v version) isUntagged() bool {
	onlyBuildMetadata := v.rest == "" || v.rest[0] == '+'
	return v.commits > 0 || !onlyBuildMetadata
}

// isStageAndNumber reports whether the words of a pre-release suffix are alpha, beta or rc, and at most one more word.
func isStageAndNumber(words []string) bool {
	return len(words) > 0 && len(words) <= 2 && stageRank(words[0]) != 0
}

// prereleaseOffset returns the position of a pre-release among those of its version. words are its stage and an
// optional number. Each stage has 3001 positions: the first for no number, and then one for each from 0 to 2999.
func prereleaseOffset(words []string) (offset uint64, ok bool) {
	stageStart := uint64(stageRank(words[0])-1) * 3001
	if len(words) == 1 {
		return stageStart, true
	}
	number, err := strconv.ParseUint(words[1], 10, 64)
	return stageStart + number + 1, err == nil && number < 3000
}
