package binfile

import (
	"encoding/hex"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
)

// A Version names a program that is kept for longer than the next swap: by what it
// calls itself, and by its first bytes of digest, since two builds may have one name.
// Both stand in the name of its file. No other file says what is kept, so that none
// can disagree, and programs of an earlier version, which know nothing of it, take
// nothing away.
type Version struct {
	Name string
	sum  string
}

// VersionOf names the program d, which calls itself name.
func VersionOf(name string, d archive.Digest) Version {
	_, sum, _ := strings.Cut(string(d), ":")
	return Version{name, sum[:min(len(sum), sumDigits)]}
}

const (
	sumDigits  = 16
	keptPrefix = "kept."
)

// Is reports whether d may be the digest of v.
func (v Version) Is(d archive.Digest) bool { return v.sum != "" && v == VersionOf(v.Name, d) }

// VersionPath is where v is kept beside p: the server, or a companion that goes with it.
func VersionPath(p Program, v Version) string {
	return siblingPath(p, keptPrefix+url.PathEscape(v.Name)+"@"+v.sum)
}

// Versions returns what is kept so beside p.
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
