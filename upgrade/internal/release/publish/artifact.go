package publish

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
)

// universal is the Goarch of a macOS binary for several architectures.
const universal = "all"

// An artifact is an entry of GoReleaser's artifacts.json.
type artifact struct {
	Name, Path, Type, Goos, Goarch string

	Goamd64, Go386, Goarm, Goarm64, Gomips, Goppc64, Goriscv64 string

	Extra struct {
		Binary, Ext, Format string
		Binaries            []string // of an archive
	}
}

// binary returns the file name of a binary, without its extension.
func (a artifact) binary() string {
	return strings.TrimSuffix(path.Base(cmp.Or(a.Extra.Binary, a.Name)), a.Extra.Ext)
}

func (a artifact) variant() string {
	if a.Goarm != "" {
		a.Goarm = "v" + a.Goarm
	}
	return strings.ReplaceAll(cmp.Or(a.Goamd64, a.Go386, a.Goarm, a.Goarm64, a.Gomips, a.Goppc64, a.Goriscv64), ",", "-")
}

// rank sorts first the build that runs on most machines: the lowest level, with software floating point. A universal
// binary is last, so that it only fills gaps.
func (a artifact) rank() string {
	variant, soft := strings.CutSuffix(a.variant(), "softfloat")
	level, _, _ := strings.Cut(variant, "-")
	return fmt.Sprintf("%t %02d %s %t %s", a.Goarch == universal, len(level), level, !soft, variant)
}

// isIn reports whether the archive or uploaded binary other contains the binary a.
func (a artifact) isIn(other artifact) bool {
	return a.Path == other.Path || slices.Contains(other.Extra.Binaries, a.Name) && a.Goos == other.Goos &&
		a.Goarch == other.Goarch && a.variant() == cmp.Or(other.variant(), a.variant())
}

// architectures returns those on which a, which is stored in file, runs.
func (a artifact) architectures(file string) []string {
	if a.Goarch != universal {
		return []string{a.Goarch}
	}
	return slices.DeleteFunc([]string{"amd64", "arm64"}, func(arch string) bool {
		return nil != withFile(file, func(f *os.File, _ int64) error {
			return archive.CheckProgram(f, a.Name, archive.Platform{OS: a.Goos, Arch: arch})
		})
	})
}
