package release

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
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
		if err != nil || !info.Mode().IsRegular() {
			return false
		}

		full, _ := filepath.Abs(arg)
		full = filepath.ToSlash(full)
		fromBin := full[strings.LastIndex(full, "/bin/")+1:]
		_, _, inLayout := platformIn(fromBin)
		if inLayout || cli.IsArchiveName(filepath.Base(arg)) {
			return false
		}
	}
	return true
}

// describeBinaries completes c from files, the bare binaries that pack was given. It sets their archive paths, and the
// product, version and counter unless flags set them.
func describeBinaries(ctx context.Context, s *Session, c *archive.PackConfig, files []string) (*probe, error) {
	manifest := &c.Manifest
	defaultProduct := manifest.Product
	probed := &probe{manifest: manifest, names: s.serverNames(defaultProduct)}

	// Without --product, the product that a binary reports takes precedence over the default. Probing fills in only
	// an empty product, so clear it.
	if !s.Cmd.Flags().Changed("product") {
		manifest.Product = ""
	}

	builds, err := groupByPlatform(files)
	if err != nil {
		return probed, err
	}

	// Probing fills in an empty product or version of manifest, to which probed holds a pointer.
	s.Progress("probing the binary")
	for _, b := range builds {
		if err := probed.checkBuild(ctx, b); err != nil {
			return probed, err
		}
	}
	manifest.Product = cmp.Or(manifest.Product, defaultProduct) // the default applies if no binary has reported one

	switch {
	case manifest.Version == "": // no binary has reported one, and the probe's warnings and notes say why
		why := strings.Join(slices.Concat(probed.warnings, probed.notes), ". ")
		return probed, cli.Usagef("--version is required: %s", term.Clean(why))
	case manifest.Product == "":
		return probed, cli.Usagef("--product is required")
	case !isSafeName(manifest.Product):
		return probed, needsLayout("the product "+manifest.Product+" is not a file name", builds[0].server)
	}

	// In the archive, each platform's server binary is named after the product.
	probed.names = []string{manifest.Product}
	for _, b := range builds {
		b.platform.Variant = probed.variant // all platforms get the variant that a probed binary has reported
		c.Files = append(c.Files, b.packFiles(manifest.Product)...)
	}

	if s.Cmd.Flags().Changed("counter") {
		return probed, nil
	}
	return probed, probed.deriveCounter()
}

// A build holds the files of the short form for one platform.
type build struct {
	platform archive.Platform
	files    []string
	server   string // one of files; the others are its companions
}

// packFiles returns the files of b with their paths in the archive.
func (b *build) packFiles(product string) []archive.PackFile {
	var files []archive.PackFile
	for _, file := range b.files {
		name := filepath.Base(file)
		if file == b.server {
			name = product // every server looks for this name, whatever its own file is called
		}
		files = append(files, archive.PackFile{Name: "bin/" + b.platform.String() + "/" + name, Path: file})
	}
	return files
}

// needsLayout returns the error for a release that the short form cannot describe. file serves as the example.
func needsLayout(why, file string) error {
	return cli.Usagef("%s\nSpecify the archive path of each file:  bin/<os>/<arch>/%s=%s",
		term.Clean(why), term.Clean(filepath.Base(file)), term.Clean(file))
}

// checkBuild determines which file of b is the server binary, and stores it in b.server. If that binary can run on this
// machine, checkBuild probes it for its version.
func (t *probe) checkBuild(ctx context.Context, b *build) error {
	servers := t.serverCandidates(b.files)
	if len(servers) != 1 {
		return needsLayout("cannot determine which is the server: "+strings.Join(b.files, ", "), b.files[0])
	}
	b.server = servers[0]

	server := archive.PackFile{Name: b.server, Path: b.server}
	if err := requireLibrary([]archive.PackFile{server}, servers); err != nil {
		return err
	}

	if b.platform.OS != runtime.GOOS || b.platform.Arch != runtime.GOARCH {
		t.note("%s is built for %s, so only servers can check its version", b.server, b.platform)
		return nil
	}
	return t.queryVersion(ctx, server)
}

// serverCandidates returns those of files that may be the server binary. Among several files it chooses by name.
// Probing them all is unsafe, because a companion binary might simply start.
func (t *probe) serverCandidates(files []string) []string {
	var servers []string
	for _, file := range files {
		base := filepath.Base(file)
		namedLikeServer := slices.ContainsFunc(t.names, func(name string) bool {
			return base == name || isBuildOf(base, name)
		})
		if namedLikeServer || len(files) == 1 {
			servers = append(servers, file)
		}
	}
	return servers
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
