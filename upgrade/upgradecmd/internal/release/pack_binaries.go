package release

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// isSafeName reports whether text can be used as a file name, locally and in an archive.
func isSafeName(text string) bool { return regexp.MustCompile(`^\w[\w.+-]*$`).MatchString(text) }

// isShortForm reports whether the arguments of pack are all files outside the bin/<os>/<arch> layout, such as build/kvd
// or bin/kvd. The binaries then describe the release.
func isShortForm(args []string) bool {
	for _, arg := range args {
		info, err := os.Stat(arg)
		full, _ := filepath.Abs(arg)
		full = filepath.ToSlash(full)
		_, _, inLayout := platformIn(full[strings.LastIndex(full, "/bin/")+1:])
		if err != nil || !info.Mode().IsRegular() || inLayout || cli.IsArchiveName(filepath.Base(arg)) {
			return false
		}
	}
	return true
}

// describeBinaries completes c from the files of the short form: their archive paths, and the product, version and
// counter unless flags set them. It takes the place of [probeBinaries].
func describeBinaries(ctx context.Context, s *Session, c *archive.PackConfig, files []string) (t *probe, err error) {
	m := &c.Manifest
	defaultProduct := c.Manifest.Product
	t = &probe{manifest: m, names: s.serverNames(defaultProduct)}
	if !s.Cmd.Flags().Changed("product") {
		m.Product = ""
	}
	builds, err := groupByPlatform(files)
	if err != nil {
		return t, err
	}
	s.Progress("probing the binary")
	for _, b := range builds {
		err = t.checkBuild(ctx, b)
		if err != nil {
			return t, err
		}
	}
	m.Product = cmp.Or(m.Product, defaultProduct)
	switch {
	case m.Version == "":
		return t, cli.Usagef("--version is required: %s", term.Clean(strings.Join(append(t.warnings, t.notes...), ". ")))
	case m.Product == "":
		return t, cli.Usagef("--product is required")
	case !isSafeName(m.Product):
		return t, needsLayout("the product "+m.Product+" is not a file name", builds[0].server)
	}
	t.names = []string{m.Product}
	for _, b := range builds {
		b.platform.Variant = t.variant
		for _, file := range b.files {
			name := filepath.Base(file)
			if file == b.server {
				name = m.Product // every server looks for this name, whatever its own file is called
			}
			c.Files = append(c.Files, archive.PackFile{Name: "bin/" + b.platform.String() + "/" + name, Path: file})
		}
	}
	if !s.Cmd.Flags().Changed("counter") {
		err = t.deriveCounter()
	}
	return t, err
}

// A build holds the files of the short form for one platform.
type build struct {
	platform archive.Platform
	files    []string
	server   string // one of files; the others are its companions
}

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

// detectPlatform returns the only platform on which servers would accept file. A script has several.
func detectPlatform(file string) (found archive.Platform, err error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return found, fmt.Errorf("pack: %w", err)
	}
	// An ELF header does not reliably name the system, but Go's build settings do.
	hasSettings := isPlainGo(archive.PackFile{Path: file})
	systems := "linux darwin"
	if hasSettings {
		systems += " freebsd netbsd openbsd"
	}
	var p archive.Platform
	matches := 0
	for _, p.OS = range strings.Fields(systems) {
		if hasSettings {
			if named, _ := (features.Binary{Path: file}).BuiltFor(p.OS); !named {
				continue
			}
		}
		known := "amd64 arm64" // CheckProgram accepts any architecture that it does not know
		if p.OS != "darwin" {
			known += " 386 arm loong64 mips mipsle mips64 mips64le ppc64 ppc64le riscv64 s390x"
		}
		for _, p.Arch = range strings.Fields(known) {
			if archive.CheckProgram(bytes.NewReader(content), file, p) == nil {
				found = p
				matches = matches + 1
			}
		}
	}
	const osABI, systemV, gnu = 7, 0, 3 // an offset in the ELF header, and its values on Linux
	certain := matches == 1 && (found.OS != "linux" || content[osABI] == systemV || content[osABI] == gnu)
	if !certain {
		return found, needsLayout("cannot determine the platform of "+file, file)
	}
	return found, nil
}

// needsLayout returns the error for a release that the short form cannot describe. file serves as the example.
func needsLayout(why, file string) error {
	return cli.Usagef("%s\nSpecify the archive path of each file:  bin/<os>/<arch>/%s=%s",
		term.Clean(why), term.Clean(filepath.Base(file)), term.Clean(file))
}

// checkBuild sets b.server, and probes it if it runs on this machine. Among several files it chooses by name, because a
// companion could take a probe for an ordinary start.
func (t *probe) checkBuild(ctx context.Context, b *build) error {
	var servers []string
	for _, file := range b.files {
		base := filepath.Base(file)
		namedLikeServer := slices.ContainsFunc(t.names, func(name string) bool { return base == name || isBuildOf(base, name) })
		if namedLikeServer || len(b.files) == 1 {
			servers = append(servers, file)
		}
	}
	if len(servers) != 1 {
		return needsLayout("cannot determine which is the server: "+strings.Join(b.files, ", "), b.files[0])
	}
	b.server = servers[0]
	server := archive.PackFile{Name: b.server, Path: b.server}
	err := requireLibrary([]archive.PackFile{server}, servers)
	if err != nil {
		return err
	}
	if b.platform.OS != runtime.GOOS || b.platform.Arch != runtime.GOARCH {
		t.note("%s is built for %s, so only servers can check its version", b.server, b.platform)
		return nil
	}
	return t.queryVersion(ctx, server)
}

// deriveCounter sets the counter that publish would derive from the version. Without a feed, pack cannot notice that two
// releases share a counter, so it also refuses versions that invite this, such as 1.2.0+build7.
func (t *probe) deriveCounter() error {
	m := t.manifest
	counter, ordered := version.Counter(m.Version)
	canonical := regexp.MustCompile(`^v?((0|[1-9]\d*)\.){2}(0|[1-9]\d*)(-[^+]+)?$`).MatchString(m.Version)
	if !ordered || !canonical {
		return cli.Usagef("--counter is required: none can be derived from the version %s\n"+
			"Give one above the previous release's, or use a version such as 1.2.3.", term.Clean(m.Version))
	}
	m.Counter = counter
	t.note("the counter is derived from the version, and servers that install it refuse lower ones. " +
		"If you number releases yourself, or your feed uses --highest-counter, pack with --counter")
	return nil
}
