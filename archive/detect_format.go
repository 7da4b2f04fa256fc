package archive

import (
	"bytes"
	"strings"
)

// sniffBytes is the number of bytes that sniff needs. The magic of a tar file is at byte 257.
const sniffBytes = 512

// sniff describes the type of the file that starts with b, for an operator who sent the wrong file.
func sniff(b []byte) string {
	if len(b) == 0 {
		return "an empty file"
	}

	// Most formats start with a magic number.
	for _, m := range []struct{ magic, what string }{
		{"\x7fELF", "an ELF executable"},
		{"MZ", "a Windows executable"},
		{"\xcf\xfa\xed\xfe", "a Mach-O executable"},
		{"\xce\xfa\xed\xfe", "a Mach-O executable"},
		{"\xca\xfe\xba\xbe", "a universal Mach-O executable"},
		{"#!", "a script"},
		{"BZh", "a bzip2 file"},
		{"\xfd7zXZ\x00", "an xz file"},
		{"\x28\xb5\x2f\xfd", "a zstandard file"},
		{"7z\xbc\xaf\x27\x1c", "a 7z archive"},
		{"Rar!", "a rar archive"},
		{"!<arch>", "an ar or deb archive"},
		{"\xed\xab\xee\xdb", "an rpm package"},
		{"%PDF", "a PDF document"},
		{"PK\x03\x04", "a zip archive"},
		{"PK", "a damaged or split zip archive"},
		{"untrusted comment:", "a minisign key or signature"},
	} {
		if bytes.HasPrefix(b, []byte(m.magic)) {
			return m.what
		}
	}

	if hasTarMagic(b) {
		return "a tar archive that is not compressed"
	}

	// Text formats may start with a byte order mark and white space.
	const byteOrderMark = "\xef\xbb\xbf"
	text := strings.ToLower(strings.TrimSpace(strings.TrimPrefix(string(b), byteOrderMark)))
	switch {
	case strings.HasPrefix(text, "<!doctype html"), strings.HasPrefix(text, "<html"), strings.HasPrefix(text, "<head"):
		return "an HTML page, perhaps the error page of a proxy or a login form"
	case strings.HasPrefix(text, "<?xml"):
		return "an XML document"
	case strings.HasPrefix(text, "{"), strings.HasPrefix(text, "["):
		return "a JSON document"
	case strings.HasPrefix(text, "--") && strings.Contains(text, "content-disposition:"):
		return "a multipart form (send the archive as the body itself)"
	}

	if len(bytes.Trim(b, "\x00")) == 0 {
		return "a run of zero bytes"
	}

	// Text has no control characters other than white space.
	for _, c := range b {
		isControl := c < 0x20 || c == 0x7f
		isSpace := c == '\n' || c == '\r' || c == '\t'
		if isControl && !isSpace {
			return "a file of unknown kind"
		}
	}
	return "a text"
}

// hasTarMagic reports whether b begins with a tar header. That starts with a file name, and has its magic number at
// offset 257.
func hasTarMagic(b []byte) bool { return len(b) >= 262 && string(b[257:262]) == "ustar" }
