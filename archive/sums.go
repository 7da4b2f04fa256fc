package archive

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/leaderlast/leaderlast/internal/plaintext"
)

// A sum is one line of sha256sums.
type sum struct {
	name   string
	digest Digest
}

// parseSums parses sha256sums. Each line has 64 lower-case hexadecimal digits, two spaces or a space and an asterisk, a
// name, and a line feed. One leading "./", as `find . -type f` prints it, is removed from each name. No other variation
// is accepted: these bytes are signed, and a manual check with sha256sum and minisign must give the same result.
func parseSums(b []byte) ([]sum, error) {
	switch {
	case len(b) > maxSums:
		return nil, refuse(TooLarge, SumsName, fmt.Sprintf("has more than %d bytes", maxSums))
	case len(b) == 0:
		return nil, refuse(BadSums, SumsName, "is empty")
	case isSavedByEditor(b):
		return nil, refuse(BadSums, SumsName, savedByEditor+"; it has to be as sha256sum writes it")
	case b[len(b)-1] != '\n':
		return nil, refuse(BadSums, SumsName, "has no line end after its last line: it was cut off, or an editor has saved it")
	}

	var sums []sum
	var names nameSet
	for i, line := range bytes.Split(b[:len(b)-1], []byte{'\n'}) {
		parsed, problem := parseSumLine(string(line))
		if problem != "" {
			return nil, badSumLine(i+1, problem)
		}
		if err := names.add(parsed.name, false); err != nil {
			return nil, badSumLine(i+1, "repeats a name: "+quoteName(parsed.name)+": "+err.Detail)
		}
		if len(sums) == MaxEntries {
			return nil, refuse(TooManyFiles, SumsName, fmt.Sprintf("lists more than %d files", MaxEntries))
		}
		sums = append(sums, parsed)
	}
	return sums, nil
}

// savedByEditor describes a file for which isSavedByEditor is true.
const savedByEditor = "has a byte-order mark or Windows line ends"

// isSavedByEditor reports whether b, which must stay byte for byte, has an editor's encoding or line endings.
func isSavedByEditor(b []byte) bool { return !bytes.Equal(b, plaintext.Unix(b)) }

// parseSumLine parses one line of sha256sums. If the line is not acceptable, problem describes why.
func parseSumLine(line string) (parsed sum, problem string) {
	const digestLen, nameStart = 64, 66
	if len(line) <= nameStart {
		return sum{}, describeBadLine(line)
	}
	digest := line[:digestLen]
	separator := line[digestLen:nameStart]
	// sha256sum writes two spaces in text mode, and a space and an asterisk in binary mode.
	if separator != "  " && separator != " *" {
		return sum{}, describeBadLine(line)
	}
	if !isHex64(digest) {
		return sum{}, describeBadDigest(digest)
	}

	name := strings.TrimPrefix(line[nameStart:], "./")
	if name != strings.TrimSpace(name) {
		return sum{}, "has spaces around its name"
	}
	if err := checkName(name); err != nil {
		return sum{}, "has an unacceptable name: " + err.Detail
	}
	if name == SumsName || isSignatureName(name) {
		return sum{}, "lists " + name + ", which cannot be listed"
	}
	return sum{name: name, digest: Digest(digestPrefix + digest)}, ""
}

// badSumLine refuses sha256sums for a problem in the line with the given number.
func badSumLine(number int, problem string) error {
	return refuse(BadSums, SumsName, fmt.Sprintf("line %d %s", number, problem))
}

// describeBadLine explains how a line differs from the output of sha256sum, for an error message.
func describeBadLine(line string) string {
	const want = "; sha256sum writes the digest, two spaces and the name"
	digest, rest, _ := strings.Cut(line, " ")
	switch {
	case strings.TrimSpace(line) == "":
		return "is blank"
	case line[0] == ' ':
		return "begins with a space" + want
	case line[0] == '#':
		return "is a comment, which this file does not allow"
	case line[0] == '\\':
		return "has an escaped name, which contains a backslash or a newline"
	case strings.HasPrefix(line, "SHA256") || strings.HasPrefix(line, "SHA2-256"):
		return "is in the format of openssl or shasum --tag" + want
	case len(digest) == 64 && rest != "":
		return "has one space between digest and name" + want
	case strings.Contains(line, "\t"):
		return "has a tab in it" + want
	}
	return "is not a digest, two spaces and a name"
}

func describeBadDigest(digest string) string {
	if isHex64(strings.ToLower(digest)) {
		return "has its digest in capitals, as PowerShell writes it; sha256sum writes lower case"
	}
	return "has a digest that is not 64 lower-case hexadecimal digits"
}

// formatSums returns the content of a sha256sums file, in the format that parseSums and `sha256sum -c` read.
func formatSums(sums []sum) []byte {
	var b bytes.Buffer
	for _, s := range sums {
		fmt.Fprintf(&b, "%s  %s\n", s.digest.Hex(), s.name)
	}
	return b.Bytes()
}
