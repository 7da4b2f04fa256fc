package binfile

import (
	"encoding/hex"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
)

// A Version identifies a binary that is kept beyond the next swap. It consists of the version name and a prefix of the
// digest, since two builds may have the same name. Both are encoded in the file name. There is no separate index, which
// could disagree with the files.
type Version struct {
	Name string
	sum  string
}

// VersionOf returns the identifier under which a binary is kept for a rollback: its version name and a prefix of its
// digest d.
func VersionOf(name string, d archive.Digest) Version {
	_, sum, _ := strings.Cut(string(d), ":")
	return Version{name, sum[:min(len(sum), sumDigits)]}
}

const (
	sumDigits  = 16
	keptPrefix = "kept."
)

// Is reports whether the kept binary v has the digest d, judging by the digest prefix in its file name.
func (v Version) Is(d archive.Digest) bool { return v.sum != "" && v == VersionOf(v.Name, d) }

// VersionPath returns the path at which version v of p is kept for a rollback. p is the server's binary, or a file that
// is replaced with it.
func VersionPath(p Program, v Version) string {
	return siblingPath(p, keptPrefix+url.PathEscape(v.Name)+"@"+v.sum)
}

// Versions lists the versions of p that are kept next to it for a rollback, by parsing their file names.
func Versions(p Program) ([]Version, error) {
	entries, err := os.ReadDir(p.Dir())
	var all []Version
	for _, e := range entries {
		text, found := strings.CutPrefix(e.Name(), "."+p.Base()+"."+keptPrefix)
		at := strings.LastIndexByte(text, '@')
		if !found || at < 0 || !e.Type().IsRegular() {
			continue
		}
		name, nameErr := url.PathUnescape(text[:at])
		if _, sumErr := hex.DecodeString(text[at+1:]); nameErr == nil && sumErr == nil {
			all = append(all, Version{name, text[at+1:]})
		}
	}
	return slices.Clip(all), err
}
