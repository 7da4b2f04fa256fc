package release

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/features"
)

func groupByPlatform(files []string) (builds []*build, err error) {
	for _, file := range files {
		p, err := detectPlatform(file)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(builds, func(b *build) bool { return b.platform == p })
		if i < 0 {
			i = len(builds)
			builds = append(builds, &build{platform: p})
		}
		builds[i].files = append(builds[i].files, file)
	}
	return builds, nil
}

// detectPlatform returns the platform on which servers would accept file. It fails unless there is exactly one, so it
// fails for a script, which is accepted on several.
func detectPlatform(file string) (archive.Platform, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return archive.Platform{}, fmt.Errorf("pack: %w", err)
	}

	var matches []archive.Platform
	for _, system := range possibleSystems(file) {
		for _, arch := range knownArchitectures(system) {
			platform := archive.Platform{OS: system, Arch: arch}
			if archive.CheckProgram(bytes.NewReader(content), file, platform) == nil {
				matches = append(matches, platform)
			}
		}
	}

	// An ELF binary for another system can also pass as a Linux binary, so check its ABI too.
	if len(matches) == 1 {
		platform := matches[0]
		if platform.OS != "linux" || hasLinuxABI(content) {
			return platform, nil
		}
	}
	return archive.Platform{}, needsLayout("cannot determine the platform of "+file, file)
}

// possibleSystems returns the operating systems for which file may be built. An ELF header does not reliably name the
// system, but Go's build settings do.
func possibleSystems(file string) []string {
	if !isPlainGo(archive.PackFile{Path: file}) {
		return []string{"linux", "darwin"}
	}

	var systems []string
	binary := features.Binary{Path: file}
	for _, system := range []string{"linux", "darwin", "freebsd", "netbsd", "openbsd"} {
		if named, _ := binary.BuiltFor(system); named {
			systems = append(systems, system)
		}
	}
	return systems
}

// knownArchitectures returns those that archive.CheckProgram can recognize on system. It accepts any other.
func knownArchitectures(system string) []string {
	if system == "darwin" {
		return []string{"amd64", "arm64"}
	}
	return strings.Fields("amd64 arm64 386 arm loong64 mips mipsle mips64 mips64le ppc64 ppc64le riscv64 s390x")
}

// hasLinuxABI reports whether the header of the ELF file content names an ABI that Linux uses.
func hasLinuxABI(content []byte) bool {
	const osABI = 7 // an offset in the header
	const systemV, gnu = 0, 3
	return content[osABI] == systemV || content[osABI] == gnu
}
