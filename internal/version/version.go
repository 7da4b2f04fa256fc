// Package version compares semantic versions, the output of git describe, dates, and the versions of Debian and RPM
// packages. If the order of two versions is uncertain, it reports that rather than guess.
package version

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/lazy"
)

// A version is a parsed version string. Its fields are compared in this order.
type version struct {
	numbers []uint64 // 1.2.0, or a date
	pre     string   // pre-release suffix of a semantic version, such as "-rc1"
	commits uint64   // number of commits since the tag, from git describe
	rest    string   // a suffix such as "+build" or "-dirty", which distinguishes versions but does not order them
}

var (
	day      = lazy.Regexp(`^(\d{4})-(\d{2})-(\d{2})`)
	numbers  = lazy.Regexp(`^\d+(\.\d+)*`)
	describe = lazy.Regexp(`-(\d+)-g[0-9a-f]{4,40}$`)
	semantic = lazy.Regexp(`^[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*$`)
)

// Compare returns a negative order if version a is older than b, a positive one if it is newer, and 0 if they are
// equal. If the order cannot be determined, it returns 0 and false.
func Compare(a, b string) (order int, ok bool) {
	if a == b {
		return 0, true
	}
	if a == "" || b == "" {
		return 0, false // as is usual at a start, which need not wait for the patterns to be compiled
	}
	if order, ok := compareReleases(a, b); ok {
		return order, true
	}
	if order, ok := comparePackaged(a, b); ok {
		return order, true
	}
	return 0, false
}

// compareReleases orders semantic versions, the output of git describe, and dates. order means nothing unless ok.
func compareReleases(a, b string) (order int, ok bool) {
	x, xok := parse(a)
	y, yok := parse(b)
	if !xok || !yok || x.isDate() != y.isDate() {
		return 0, false
	}
	if c := compareNumbers(x.numbers, y.numbers); c != 0 {
		return c, true
	}
	if x.pre != y.pre {
		return comparePre(x.pre, y.pre)
	}
	if c := cmp.Compare(x.commits, y.commits); c != 0 {
		return c, true
	}
	return 0, x.rest == y.rest
}

// AtMost reports whether a is known to be no newer than b.
func AtMost(a, b string) bool {
	order, ok := Compare(a, b)
	return ok && order <= 0
}

// IsDate reports whether v begins with a year, so that a change of its first number is no major step.
func IsDate(v string) bool {
	x, ok := parse(v)
	return ok && x.isDate()
}

// parse splits a version string into its parts. ok is false if s is not in a recognized format.
func parse(s string) (v version, ok bool) {
	s = strings.TrimPrefix(strings.TrimPrefix(s, "v"), "V")
	s = day().ReplaceAllString(s, "$1.$2.$3") // a leading YYYY-MM-DD counts as three numbers

	digits := numbers().FindString(s) // the leading numbers, such as "1.2.3"
	if digits == "" {
		return v, false
	}
	for part := range strings.SplitSeq(digits, ".") {
		n, err := strconv.ParseUint(part, 10, 64)
		if err != nil {
			return v, false
		}
		v.numbers = append(v.numbers, n)
	}

	v.pre = v.cutBuildDetails(s[len(digits):])
	if v.pre == "" {
		return v, true
	}
	return v, v.pre[0] == '-' && semantic().MatchString(v.pre[1:])
}

// cutBuildDetails returns suffix, the text after a version's numbers, without the details of the build at its end. It
// stores the number of commits since the tag in v.commits, and the details that do not order versions in v.rest.
//
// For example, "-rc.1+linux-5-g1a2b3c4-dirty" becomes "-rc.1".
func (v *version) cutBuildDetails(suffix string) string {
	suffix, dirty := strings.CutSuffix(suffix, "-dirty")
	if dirty {
		v.rest = "-dirty"
	}
	suffix = v.cutGitDescription(suffix)

	pre, metadata, _ := strings.Cut(suffix, "+")
	if metadata != "" {
		v.rest += "+" + metadata
	}
	return pre
}

// cutGitDescription returns suffix without the ending that git describe adds, such as "-5-g1a2b3c4". It stores the
// number of commits in v.commits, and appends the commit ID to v.rest.
func (v *version) cutGitDescription(suffix string) string {
	match := describe().FindStringSubmatch(suffix)
	if match == nil {
		return suffix
	}
	ending, commits := match[0], match[1]
	v.commits, _ = strconv.ParseUint(commits, 10, 64)
	v.rest += strings.TrimPrefix(ending, "-"+commits)
	return strings.TrimSuffix(suffix, ending)
}

// isDate reports whether the first number of v looks like a year (YYYY) or a date (YYYYMMDD).
func (v version) isDate() bool {
	first := v.numbers[0]
	isYear := first >= 1990 && first < 2200
	isDay := first >= 19900101 && first < 22000101
	return isYear || isDay
}

// compareNumbers orders two lists of numbers. Trailing zeros make no difference.
func compareNumbers(a, b []uint64) int {
	for i := range max(len(a), len(b)) {
		if c := cmp.Compare(at(a, i), at(b, i)); c != 0 {
			return c
		}
	}
	return 0
}

// at returns list[i], or 0 if the list is too short.
func at(list []uint64, i int) uint64 {
	if i < len(list) {
		return list[i]
	}
	return 0
}

// isNumber reports whether the version suffix pre has only digits and separators.
func isNumber(pre string) bool { return strings.Trim(pre, "-.0123456789") == "" }
