package archive

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"strings"
)

const digestPrefix = "sha256:"

// DigestOf returns the Digest of b.
func DigestOf(b []byte) Digest {
	sum := sha256.Sum256(b)
	return digestOfSum(sum[:])
}

func digestOfSum(sum []byte) Digest {
	return Digest(digestPrefix + hex.EncodeToString(sum))
}

// Valid reports whether d is "sha256:" followed by 64 lower-case hexadecimal digits. The zero Digest is not valid.
func (d Digest) Valid() bool {
	s, ok := strings.CutPrefix(string(d), digestPrefix)
	return ok && isHex64(s)
}

// Hex returns the 64 digits without the prefix, as sha256sum prints them, or ""
// if d is not Valid.
func (d Digest) Hex() string {
	if !d.Valid() {
		return ""
	}
	return string(d[len(digestPrefix):])
}

func isHex64(s string) bool {
	return len(s) == 2*sha256.Size && strings.Trim(s, "0123456789abcdef") == ""
}

// Verify returns a reader that reads from r and checks the content against d. On a mismatch, it returns an error that
// wraps [ErrDigest] in place of io.EOF. Use it to implement a [Store], which must discard the blob after any read
// error, or to download an archive from another server.
func Verify(r io.Reader, d Digest) io.Reader {
	return &verifyReader{r: r, want: d, hash: sha256.New()}
}

type verifyReader struct {
	r    io.Reader
	want Digest
	hash hash.Hash
}

func (v *verifyReader) Read(p []byte) (int, error) {
	n, err := v.r.Read(p)
	v.hash.Write(p[:n])
	if err == io.EOF {
		if mismatch := compare(v.want, digestOfSum(v.hash.Sum(nil))); mismatch != nil {
			err = mismatch
		}
	}
	return n, err
}

// compare returns an error that wraps ErrDigest unless the digests are equal.
func compare(want, got Digest) error {
	if want == got {
		return nil
	}
	return fmt.Errorf("archive: have %s, want %s: %w", got, want, ErrDigest)
}
