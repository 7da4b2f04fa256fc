package version

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/lazy"
)

// A packaged is the version of a Debian or RPM package: [EPOCH:]UPSTREAM[-REVISION].
type packaged struct {
	epoch    uint64
	hasEpoch bool
	upstream string
	revision string

	leading version // only the numbers with which upstream begins
	suffix  string  // all that follows those numbers, including the revision
}

var (
	packageForm = lazy.Regexp(`^(?:(\d{1,9}):)?((\d+(?:\.\d+)*)([0-9A-Za-z.+~^_-]*))$`)
	firstWord   = lazy.Regexp(`^[0-9A-Za-z]*`)
	hexDigits   = lazy.Regexp(`[0-9a-f]{7,}`)
)

// comparePackaged orders two versions of Debian or RPM packages. order is negative if a is older. ok is false if the
// order is uncertain, for example because dpkg and rpm disagree.
func comparePackaged(a, b string) (order int, ok bool) {
	x, xok := parsePackaged(a)
	y, yok := parsePackaged(b)
	if !xok || !yok {
		return 0, false
	}
	if x.epoch != y.epoch {
		return cmp.Compare(x.epoch, y.epoch), true
	}

	// A commit ID has no order, and a date cannot be compared with an ordinary number.
	if x.isCommitID() || y.isCommitID() || x.leading.isDate() != y.leading.isDate() {
		return 0, false
	}

	// The order is uncertain unless dpkg and rpm both take the same version to be the older one.
	order = x.compareAs(compareLikeDpkg, &y)
	if order == 0 || order != x.compareAs(compareLikeRPM, &y) {
		return 0, false
	}

	// These tools order even unrelated texts, so the versions themselves must confirm the result.
	return order, confirmsPackageOrder(&x, &y, order)
}

// confirmsPackageOrder reports whether x and y clearly have the order on which dpkg and rpm agree. Those tools order
// any two texts, even unrelated ones. order is negative if they take x to be older.
func confirmsPackageOrder(x, y *packaged, order int) bool {
	if byNumbers := compareNumbers(x.leading.numbers, y.leading.numbers); byNumbers != 0 {
		return order == byNumbers
	}

	// The numbers are equal. If only one version is a pre-release, the order must put that one first.
	switch {
	case x.isPrerelease() && !y.isPrerelease():
		return order < 0
	case y.isPrerelease() && !x.isPrerelease():
		return order > 0
	}
	return haveComparableSuffixes(x, y)
}

// parsePackaged splits the version of a package into its parts. ok is false if s is no such version.
func parsePackaged(s string) (p packaged, ok bool) {
	m := packageForm().FindStringSubmatch(s)
	if m == nil {
		return p, false
	}

	p.hasEpoch = m[1] != ""
	p.epoch, _ = strconv.ParseUint(m[1], 10, 64) // 0 if there is none
	p.upstream = m[2]
	if i := strings.LastIndexByte(m[2], '-'); i >= 0 {
		p.upstream = m[2][:i]
		p.revision = m[2][i+1:]
	}
	p.suffix = m[4]
	p.leading, ok = parse(m[3])
	return p, ok && !strings.HasSuffix(s, "-")
}

// compareAs orders p and other, whose epochs are equal, by the rules of one tool.
func (p *packaged) compareAs(tool func(a, b string) int, other *packaged) int {
	return cmp.Or(tool(p.upstream, other.upstream), tool(p.revision, other.revision))
}

// isPrerelease reports whether p precedes the release of its leading numbers, as 2.0~rc1 does.
func (p *packaged) isPrerelease() bool { return strings.HasPrefix(p.suffix, "~") }

// isCommitID reports whether p may begin with the ID of a commit, whose leading digits mean nothing.
func (p *packaged) isCommitID() bool {
	word := firstWord().FindString(p.upstream)
	if !isNumber(word) {
		return true
	}
	return hexDigits().MatchString(word) && !p.leading.isDate()
}

// haveComparableSuffixes reports whether the suffixes of two versions with equal leading numbers can order them.
func haveComparableSuffixes(x, y *packaged) bool {
	// Without an epoch or "~", they may be semantic versions, whose suffixes follow other rules.
	if !x.hasEpoch && !y.hasEpoch && !strings.Contains(x.suffix+y.suffix, "~") {
		return false
	}

	sameForm := len(x.leading.numbers) == len(y.leading.numbers) && (x.revision == "") == (y.revision == "")
	if !sameForm || strings.Contains(x.upstream+y.upstream, "-") {
		return false
	}
	return !differInCommitID(x.suffix, y.suffix)
}

// differInCommitID reports whether the first word in which a and b differ contains the ID of a commit in either.
func differInCommitID(a, b string) bool {
	start := 0
	for i := 0; i < min(len(a), len(b)) && a[i] == b[i]; i++ {
		if !isDigit(a[i]) && !isLetter(a[i]) {
			start = i + 1
		}
	}

	for _, text := range []string{a, b} {
		word := firstWord().FindString(text[start:])
		if !isNumber(hexDigits().FindString(word)) {
			return true
		}
	}
	return false
}
