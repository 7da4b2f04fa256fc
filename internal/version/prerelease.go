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
	// numbered is an identifier such as rc, 10 or rc10. A commit hash is usually none.
	numbered = lazy.Regexp(`^([a-z]*)(\d{0,19})$`)

	earlyWord = lazy.Regexp(`^-(alpha|beta|rc|pre|preview|dev|devel|snapshot|nightly|canary|next|milestone|test)([^a-z]|$)`)
)

// early reports whether a suffix says "before the release". Others, such as -hotfix or -1, may mean after it.
func early(pre string) bool {
	return earlyWord().MatchString(strings.ToLower(pre)) || module.IsPseudoVersion("v1.0.0"+pre)
}

// stage is the rank of a word whose order all makers agree on, from 1; 0 for any other.
func stage(word string) int { return 1 + slices.Index([]string{"alpha", "beta", "rc"}, word) }

// tokens splits a suffix into words and numbers: -rc10 and -RC.10 have the same two.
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

// comparePre is Compare for the different suffixes of two versions with the same numbers.
func comparePre(a, b string) (order int, ok bool) {
	switch {
	case b == "":
		return -1, early(a)
	case a == "":
		return 1, early(b)
	}
	x, y := tokens(a), tokens(b)
	for i := range min(len(x), len(y)) {
		m, notM := strconv.ParseUint(x[i], 10, 64)
		n, notN := strconv.ParseUint(y[i], 10, 64)
		switch {
		case notM == nil && notN == nil && m != n:
			return cmp.Compare(m, n), true
		case notM == nil && notN == nil, x[i] == y[i]:
		default:
			return cmp.Compare(stage(x[i]), stage(y[i])), stage(x[i]) > 0 && stage(y[i]) > 0
		}
	}
	rest := slices.Concat(x[min(len(x), len(y)):], y[min(len(x), len(y)):])
	return cmp.Compare(len(x), len(y)), len(rest) > 0 && isNumber(strings.Join(rest, ""))
}
