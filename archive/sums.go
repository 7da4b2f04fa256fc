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
	bad := func(line int, what string) error {
		return refuse(BadSums, SumsName, fmt.Sprintf("line %d %s", line, what))
	}
	switch {
	case len(b) > maxSums:
		return nil, refuse(TooLarge, SumsName, fmt.Sprintf("has more than %d bytes", maxSums))
	case len(b) == 0:
		return nil, refuse(BadSums, SumsName, "is empty")
	case plaintext.DescribeEncoding(b) != "":
		return nil, refuse(BadSums, SumsName, plaintext.DescribeEncoding(b)+"; it has to be as sha256sum writes it")
	case b[len(b)-1] != '\n':
		return nil, refuse(BadSums, SumsName, "has no line end after its last line: it was cut off, or an editor has saved it")
	}
	var sums []sum
	var names nameSet
	for i, text := range bytes.Split(b[:len(b)-1], []byte{'\n'}) {
		line := string(text)
		if len(line) < 67 || line[64] != ' ' || line[65] != ' ' && line[65] != '*' {
			return nil, bad(i+1, describeBadLine(line))
		}
		if !isHex64(line[:64]) {
			return nil, bad(i+1, describeBadDigest(line[:64]))
		}
		name := strings.TrimPrefix(line[66:], "./")
		if name != plaintext.Trim(name) {
			return nil, bad(i+1, "has spaces after its name")
		}
		if err := checkName(name); err != nil {
			return nil, bad(i+1, "has an unacceptable name: "+err.Detail)
		}
		if name == SumsName || isSignatureName(name) {
			return nil, bad(i+1, "lists "+name+", which cannot be listed")
		}
		if err := names.add(name, false); err != nil {
			return nil, bad(i+1, "repeats a name: "+quoteName(name)+": "+err.Detail)
		}
		if len(sums) == MaxEntries {
			return nil, refuse(TooManyFiles, SumsName, fmt.Sprintf("lists more than %d files", MaxEntries))
		}
		sums = append(sums, sum{name, Digest(digestPrefix + line[:64])})
	}
	return sums, nil
}

// describeBadLine explains how a line differs from the output of sha256sum, for an error message.
func describeBadLine(line string) string {
	const want = "; sha256sum writes the digest, two spaces and the name"
	digest, rest, _ := strings.Cut(line, " ")
	switch {
	case strings.TrimSpace(line) == "":
		return "is blank"
	case plaintext.DescribeOddChar(line) != "":
		return "has " + plaintext.DescribeOddChar(line) + " in it"
	case line[0] == '"':
		return "is in quotes, as a spreadsheet writes it" + want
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
