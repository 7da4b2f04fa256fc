package archive

import (
	"bytes"
	"strconv"
	"strings"
)

// A tarHeader is a header block in ustar form (POSIX.1-1988, and pax of 2001
// which builds on it) or in that of GNU tar, which differs in its magic and has
// no prefix.
type tarHeader struct {
	kind byte
	name string
	size int64
	mode uint32
	link bool // names a link target
}

// header reads the next header block. It returns nil at the two zero blocks that end the archive.
func (s *tarStream) header() (*tarHeader, error) {
	b := make([]byte, tarBlock)
	if err := s.readFull(b); err != nil {
		return nil, err
	}
	if allZero(b) {
		if err := s.readFull(b); err != nil {
			return nil, err
		}
		if !allZero(b) {
			return nil, refuse(Malformed, "", "the tar archive contains a lone zero block")
		}
		return nil, nil
	}
	return parseTarHeader(b)
}

// parseTarHeader parses and validates the header block b.
func parseTarHeader(b []byte) (*tarHeader, error) {
	var (
		nameField     = b[0:100]
		modeField     = b[100:108]
		sizeField     = b[124:136]
		checksumField = b[148:156]
		kind          = b[156]
		linkField     = b[157:257]
		magic         = string(b[257:265])
		prefixField   = b[345:500] // only in the POSIX form
	)

	const posixMagic, gnuMagic = "ustar\x0000", "ustar  \x00"
	if magic != posixMagic && magic != gnuMagic {
		return nil, refuse(NotAnArchive, "", "the gzip data contains "+sniff(b)+", not a tar archive")
	}
	checksum, err := tarNumber(checksumField)
	if err != nil || checksum != tarChecksum(b) {
		return nil, refuse(Corrupt, "", "a tar header does not match its checksum")
	}

	name, err := tarString(nameField)
	if err != nil {
		return nil, err
	}
	if magic == posixMagic {
		prefix, err := tarString(prefixField)
		if err != nil {
			return nil, err
		}
		if prefix != "" {
			name = prefix + "/" + name
		}
	}

	link, err := tarString(linkField)
	if err != nil {
		return nil, err
	}
	mode, err := tarNumber(modeField)
	if err != nil {
		return nil, err
	}
	size, err := tarNumber(sizeField)
	return &tarHeader{kind: kind, name: name, size: size, mode: uint32(mode), link: link != ""}, err
}

// tarChecksum adds up all bytes, those of the checksum itself taken as spaces.
func tarChecksum(b []byte) int64 {
	var sum int64
	for i, c := range b {
		if 148 <= i && i < 156 {
			c = ' '
		}
		sum += int64(c)
	}
	return sum
}

// tarString parses a zero-padded string field of a tar header, and refuses data in the padding.
func tarString(b []byte) (string, error) {
	s, rest, _ := bytes.Cut(b, []byte{0})
	if !allZero(rest) {
		return "", refuse(HiddenData, "", "a tar header has data after a name")
	}
	return string(s), nil
}

// tarNumber parses an octal field of a tar header. It refuses GNU tar's binary form, which only numbers too large for a
// release need.
func tarNumber(b []byte) (int64, error) {
	s := strings.Trim(string(b), " \x00")
	if s == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(s, 8, 63)
	if err != nil {
		return 0, refuse(Malformed, "", "a tar header has a number that is not octal")
	}
	return int64(n), nil
}

// paxPath parses the records of a pax header, and returns the path, or "" if there is none. It refuses other records
// that could affect a file's content.
func paxPath(b []byte) (path string, err error) {
	seen := make(map[string]bool)
	for len(b) > 0 {
		key, value, rest, ok := cutPaxRecord(b)
		if !ok || seen[key] {
			return "", refuse(Malformed, "", "a pax header is damaged")
		}
		seen[key] = true
		b = rest

		switch {
		case isHarmlessPaxKey(key):
			// Ignore it.
		case key == "path":
			if value == "" {
				return "", refuse(Malformed, "", "a pax header has an empty path")
			}
			path = value
		default:
			return "", refuse(Unsupported, "", "a pax header has the key "+quoteName(key))
		}
	}
	return path, nil
}

// cutPaxRecord parses the first record in b, and returns the remaining bytes. A record is "<length> <key>=<value>\n",
// and its length counts all of that.
func cutPaxRecord(b []byte) (key, value string, rest []byte, ok bool) {
	digits, _, found := bytes.Cut(b, []byte{' '})
	length, err := strconv.ParseUint(string(digits), 10, 16)
	if !found || err != nil {
		return "", "", nil, false
	}

	start := len(digits) + 1
	end := int(length)
	if end > len(b) || end <= start || b[end-1] != '\n' {
		return "", "", nil, false
	}
	key, value, ok = strings.Cut(string(b[start:end-1]), "=")
	return key, value, b[end:], ok
}

// isHarmlessPaxKey reports whether a pax record affects neither the name nor the content of a file. That covers times,
// owners, and libarchive's metadata for macOS, Windows and SELinux. File capabilities are not harmless, since a tool
// that unpacks the archive may apply them.
func isHarmlessPaxKey(key string) bool {
	switch key {
	case "mtime", "atime", "ctime", "uid", "gid", "uname", "gname", "comment",
		"LIBARCHIVE.creationtime", "SCHILY.dev", "SCHILY.ino", "SCHILY.nlink", "SCHILY.fflags", "RHT.security.selinux":
		return true
	}
	if strings.HasPrefix(key, "SCHILY.acl.") {
		return true
	}

	attribute, isAttribute := strings.CutPrefix(key, "SCHILY.xattr.")
	if !isAttribute {
		attribute, isAttribute = strings.CutPrefix(key, "LIBARCHIVE.xattr.")
	}
	if !isAttribute {
		return false
	}
	return strings.HasPrefix(attribute, "com.apple.") ||
		strings.HasPrefix(attribute, "user.") ||
		attribute == "security.selinux"
}
