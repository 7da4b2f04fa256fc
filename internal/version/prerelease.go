package version

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/module"

	"github.com/leaderlast/leaderlast/internal/lazy"
)

var (
	// numbered matches an identifier such as rc, 10 or rc10. A commit hash usually does not match.
	numbered = lazy.Regexp(`^([a-z]*)(\d{0,19})$`)

	prereleaseWord = lazy.Regexp(`^-(alpha|beta|rc|pre|preview|dev|devel|snapshot|nightly|canary|next|milestone|test)([^a-z]|$)`)
)

// isPrereleaseSuffix reports whether a version suffix clearly marks a pre-release. Other suffixes, such as -hotfix or
// -1, may mark a version after the release.
func isPrereleaseSuffix(pre string) bool {
	return prereleaseWord().MatchString(strings.ToLower(pre)) || module.IsPseudoVersion("v1.0.0"+pre)
}

// stageRank returns 1, 2 or 3 for "alpha", "beta" or "rc". It returns 0 for other words, which have no agreed order.
func stageRank(word string) int { return 1 + slices.Index([]string{"alpha", "beta", "rc"}, word) }

// tokens splits a version suffix into lower-case words and numbers. Both -rc10 and -RC.10 yield "rc" and "10".
func tokens(pre string) (all []string) {
	for _, id := range strings.FieldsFunc(strings.ToLower(pre), func(r rune) bool { return r == '.' || r == '-' }) {
		if m := numbered().FindStringSubmatch(id); m != nil {
			all = append(all, m[1:]...)
		} else {
			all = append(all, id)
		}
	}
	return slices.DeleteFunc(all, func(token string) bool { return token == "" })
}

// comparePre orders two versions that have the same numbers by their suffixes a and b, which must differ. order is
// negative if the version with a is older. ok is false if the suffixes do not determine an order.
func comparePre(a, b string) (order int, ok bool) {
	// A version with a suffix is older than one without, but only if that suffix clearly marks a pre-release.
	switch {
	case b == "":
		return -1, isPrereleaseSuffix(a)
	case a == "":
		return 1, isPrereleaseSuffix(b)
	}

	// The first token that differs decides.
	x := tokens(a)
	y := tokens(b)
	common := min(len(x), len(y))
	for i := range common {
		if !sameToken(x[i], y[i]) {
			return compareTokens(x[i], y[i])
		}
	}

	// The common tokens are equal. The longer suffix is newer if it adds only numbers, as rc.1 does to rc.
	extra := slices.Concat(x[common:], y[common:]) // the additional tokens of the longer suffix
	return cmp.Compare(len(x), len(y)), len(extra) > 0 && isNumber(strings.Join(extra, ""))
}

// sameToken reports whether two tokens of a suffix are the same word, or the same number apart from leading zeros.
func sameToken(x, y string) bool {
	if order, ok := compareNumberTokens(x, y); ok {
		return order == 0
	}
	return x == y
}

// compareTokens orders two different tokens of a suffix. order means nothing unless ok.
func compareTokens(x, y string) (order int, ok bool) {
	if order, ok := compareNumberTokens(x, y); ok {
		return order, true
	}

	// Among words, only alpha, beta and rc have an agreed order.
	rankX := stageRank(x)
	rankY := stageRank(y)
	return cmp.Compare(rankX, rankY), rankX > 0 && rankY > 0
}

// compareNumberTokens orders two tokens by their values. ok is false unless both are numbers.
func compareNumberTokens(x, y string) (order int, ok bool) {
	numberX, errX := strconv.ParseUint(x, 10, 64)
	numberY, errY := strconv.ParseUint(y, 10, 64)
	return cmp.Compare(numberX, numberY), errX == nil && errY == nil
}
