package release

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"unicode/utf8"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/secret"
)

// startOf reads enough of a file to detect its type.
func startOf(r io.Reader) ([]byte, error) {
	start := make([]byte, 64<<10)
	n, err := io.ReadFull(r, start)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	return start[:n], err
}

// isRelease reports whether start begins an archive written by pack, which puts the checksums first.
func isRelease(start []byte) bool {
	if name, ok := bytes.CutPrefix(start, []byte("PK\x03\x04")); ok {
		return len(name) > 26 && bytes.HasPrefix(name[26:], []byte(archive.SumsName))
	}
	r, err := gzip.NewReader(bytes.NewReader(start))
	if err != nil {
		return false
	}
	name := make([]byte, len(archive.SumsName)+1)
	_, err = io.ReadFull(r, name)
	return err == nil && string(name) == archive.SumsName+"\x00"
}

// holdsSigningKey reports whether text contains a minisign secret key, encrypted or not, in any text encoding and
// in any form that could sign. Such a file must never be packed into a release.
func holdsSigningKey(text []byte) bool {
	return len(secret.SigningKeys(string(plain(text)))) > 0
}

// plain converts a file's contents to UTF-8, so that they can be searched for secret keys. It drops NUL bytes, which
// might hide a key, and returns nil for binary data.
func plain(b []byte) []byte {
	b = plaintext.Decode(b)
	if bytes.IndexByte(b, 0) >= 0 && !utf8.Valid(b) {
		return nil
	}
	return plaintext.Unix(bytes.ReplaceAll(b, []byte{0}, nil))
}
