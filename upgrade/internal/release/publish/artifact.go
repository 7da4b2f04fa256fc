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
		Binaries            []string // the binaries in an archive
	}
}

// binary returns the file name of a binary, without its extension.
func (a artifact) binary() string {
	return strings.TrimSuffix(path.Base(cmp.Or(a.Extra.Binary, a.Name)), a.Extra.Ext)
}

// variant returns the architecture level of the build, such as "v3" for amd64 or "v7" for arm, or "" if it has none.
func (a artifact) variant() string {
	if a.Goarm != "" {
		a.Goarm = "v" + a.Goarm
	}
	return strings.ReplaceAll(cmp.Or(a.Goamd64, a.Go386, a.Goarm, a.Goarm64, a.Gomips, a.Goppc64, a.Goriscv64), ",", "-")
}

// rank returns a sort key that puts the most portable build first: the lowest level, with software floating point. A
// universal binary sorts last, so that it is used only for architectures without their own build.
func (a artifact) rank() string {
	variant, soft := strings.CutSuffix(a.variant(), "softfloat")
	level, _, _ := strings.Cut(variant, "-")
	return fmt.Sprintf("%t %02d %s %t %s", a.Goarch == universal, len(level), level, !soft, variant)
}

// isIn reports whether the archive or uploaded binary other contains the binary a.
func (a artifact) isIn(other artifact) bool {
	if a.Path == other.Path {
		return true
	}

	samePlatform := a.Goos == other.Goos && a.Goarch == other.Goarch
	coversVariant := other.variant() == "" || other.variant() == a.variant()
	return samePlatform && coversVariant && slices.Contains(other.Extra.Binaries, a.Name)
}

// architectures returns the GOARCH values on which the binary a runs. For a universal binary, it inspects file.
func (a artifact) architectures(file string) []string {
	if a.Goarch != universal {
		return []string{a.Goarch}
	}
	return slices.DeleteFunc([]string{"amd64", "arm64"}, func(arch string) bool {
		err := withFile(file, func(f *os.File, _ int64) error {
			return archive.CheckProgram(f, a.Name, archive.Platform{OS: a.Goos, Arch: arch})
		})
		return err != nil
	})
}
