package release

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

type binaryResult struct {
	File    string `json:"file"`
	Library string `json:"library_version"`
}

// inspectBinary implements inspect --binary, which reports the library version of a binary without starting it. The
// flag is needed because exit code 0 of a plain inspect promises that servers would accept the file.
func inspectBinary(s *Session, args []string) error {
	if len(args) != 1 {
		return cli.Usagef("specify one binary to inspect")
	}
	if s.Cmd.Flags().Changed("pub") || s.Cmd.Flags().Changed("program") {
		return cli.Usagef("--pub and --program apply to an archive, so they cannot be combined with --binary")
	}

	file := args[0]
	info, err := os.Stat(file)
	if err != nil {
		return fmt.Errorf("open the binary: %w", err)
	}
	if !info.Mode().IsRegular() { // a device or a pipe might never end
		return cli.Usagef("%s is not a regular file", term.Clean(file))
	}

	library, err := features.Binary{Path: file}.Library()
	if err != nil {
		return fmt.Errorf("read the binary: %w", err)
	}
	if library == "" {
		return fmt.Errorf("%s shows no library version: it lacks this library, has a version older than %s, or is "+
			"compressed; unpack it first, or omit --binary for a release archive",
			term.Clean(file), features.OldestLibrary)
	}

	s.Result(binaryResult{File: file, Library: library}, func() []string {
		return []string{term.Clean(file) + " was built with library version " + library + "."}
	})
	return nil
}

// serverLibraries returns the library versions of the binaries named program in an archive, by their paths. It omits
// the binaries that show none.
func serverLibraries(ctx context.Context, verified archive.Verified, program string) (map[string]string, error) {
	libraries := map[string]string{}
	for _, f := range verified.Release().Files {
		if f.Platform.OS == "" || path.Base(f.Name) != program {
			continue
		}

		open := func() (io.ReadCloser, error) {
			r, _, err := verified.Open(ctx, f.Name)
			return r, err
		}
		library, err := features.Binary{Open: open}.Library()
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", f.Name, err)
		}
		if library != "" {
			libraries[f.Name] = library
		}
	}
	return libraries, nil
}

// libraryLines names the versions in a result of serverLibraries, if there are any.
func libraryLines(libraries map[string]string) []string {
	if len(libraries) == 0 {
		return nil
	}
	versions := slices.Compact(slices.Sorted(maps.Values(libraries)))
	return []string{"Built with library version " + strings.Join(versions, " and ") + "."}
}
