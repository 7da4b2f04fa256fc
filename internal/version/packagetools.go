package version

import (
	"cmp"
	"strings"
)

// This file has the rules by which dpkg and rpm order two upstream versions, or two revisions.

// compareLikeDpkg follows Debian Policy 5.6.12: it compares text and numbers in turn.
func compareLikeDpkg(a, b string) int {
	isText := func(c byte) bool { return !isDigit(c) }
	for a != "" || b != "" {
		textA := take(&a, isText)
		textB := take(&b, isText)
		for i := range max(len(textA), len(textB)) {
			if order := cmp.Compare(dpkgRank(textA, i), dpkgRank(textB, i)); order != 0 {
				return order
			}
		}

		if order := compareDigits(take(&a, isDigit), take(&b, isDigit)); order != 0 {
			return order
		}
	}
	return 0
}

// dpkgRank ranks the character text[i]: first "~", then the end of the text, then letters, then all others.
func dpkgRank(text string, i int) int {
	switch {
	case i >= len(text):
		return 0
	case text[i] == '~':
		return -1
	case isLetter(text[i]):
		return int(text[i])
	}
	return int(text[i]) + 256
}

// The kinds of segment that rpm distinguishes, oldest first.
const (
	rpmTilde = iota
	rpmEnd
	rpmCaret
	rpmLetters
	rpmDigits
)

// compareLikeRPM follows rpm-version(7): it compares segments, and ignores the separators between them.
func compareLikeRPM(a, b string) int {
	for {
		kindA, textA := takeRPMSegment(&a)
		kindB, textB := takeRPMSegment(&b)
		if kindA != kindB || kindA == rpmEnd {
			return cmp.Compare(kindA, kindB)
		}

		order := strings.Compare(textA, textB)
		if kindA == rpmDigits {
			order = compareDigits(textA, textB)
		}
		if order != 0 {
			return order
		}
	}
}

// takeRPMSegment removes the first segment from *s, and returns it.
func takeRPMSegment(s *string) (kind int, text string) {
	rest := strings.TrimLeft(*s, ".+_-")
	*s = rest
	switch {
	case rest == "":
		return rpmEnd, ""
	case isDigit(rest[0]):
		return rpmDigits, take(s, isDigit)
	case isLetter(rest[0]):
		return rpmLetters, take(s, isLetter)
	}

	*s = rest[1:]
	if rest[0] == '~' {
		return rpmTilde, ""
	}
	return rpmCaret, ""
}

// take removes the leading characters that match from *s, and returns them.
func take(s *string, match func(byte) bool) string {
	text := *s
	n := 0
	for n < len(text) && match(text[n]) {
		n++
	}
	*s = text[n:]
	return text[:n]
}

// compareDigits orders two decimal numbers of any length. "" counts as 0.
func compareDigits(a, b string) int {
	a = strings.TrimLeft(a, "0")
	b = strings.TrimLeft(b, "0")
	return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b))
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isLetter(c byte) bool {
	lower := 'a' <= c && c <= 'z'
	upper := 'A' <= c && c <= 'Z'
	return lower || upper
}
