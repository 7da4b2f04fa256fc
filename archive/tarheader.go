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

func parseTarHeader(b []byte) (*tarHeader, error) {
	posix := string(b[257:265]) == "ustar\x0000"
	if !posix && string(b[257:265]) != "ustar  \x00" {
		return nil, refuse(NotAnArchive, "", "the gzip data contains "+sniff(b)+", not a tar archive")
	}
	sum, err := tarNumber(b[148:156])
	if err != nil || sum != tarChecksum(b) {
		return nil, refuse(Corrupt, "", "a tar header does not match its checksum")
	}
	h := &tarHeader{kind: b[156]}
	h.name, err = tarString(b[0:100])
	if err != nil {
		return nil, err
	}
	if posix {
		prefix, err := tarString(b[345:500])
		if err != nil {
			return nil, err
		}
		if prefix != "" {
			h.name = prefix + "/" + h.name
		}
	}
	link, err := tarString(b[157:257])
	if err != nil {
		return nil, err
	}
	h.link = link != ""
	mode, err := tarNumber(b[100:108])
	if err != nil {
		return nil, err
	}
	h.mode = uint32(mode)
	h.size, err = tarNumber(b[124:136])
	return h, err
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
		digits, _, ok := bytes.Cut(b, []byte{' '})
		n, err := strconv.ParseUint(string(digits), 10, 16)
		if !ok || err != nil || int(n) > len(b) || int(n) < len(digits)+2 || b[n-1] != '\n' {
			return "", refuse(Malformed, "", "a pax header is damaged")
		}
		key, value, ok := strings.Cut(string(b[len(digits)+1:n-1]), "=")
		if !ok || seen[key] {
			return "", refuse(Malformed, "", "a pax header is damaged")
		}
		seen[key] = true
		b = b[n:]
		switch {
		case isHarmlessPaxKey(key):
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

// isHarmlessPaxKey reports whether a pax record affects neither the name nor the content of a file. That covers times,
// owners, and libarchive's metadata for macOS, Windows and SELinux. File capabilities are not harmless, since a tool
// that unpacks the archive may apply them.
func isHarmlessPaxKey(key string) bool {
	switch key {
	case "mtime", "atime", "ctime", "uid", "gid", "uname", "gname", "comment",
		"LIBARCHIVE.creationtime", "SCHILY.dev", "SCHILY.ino", "SCHILY.nlink", "SCHILY.fflags", "RHT.security.selinux":
		return true
	}
	attribute, ok := strings.CutPrefix(key, "SCHILY.xattr.")
	if !ok {
		attribute, ok = strings.CutPrefix(key, "LIBARCHIVE.xattr.")
	}
	return ok && (strings.HasPrefix(attribute, "com.apple.") || strings.HasPrefix(attribute, "user.") ||
		attribute == "security.selinux") ||
		strings.HasPrefix(key, "SCHILY.acl.")
}
