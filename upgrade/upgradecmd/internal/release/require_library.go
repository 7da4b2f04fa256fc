package release

import (
	"io"
	"slices"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// opaque explains a file that shows neither this library nor Go's build settings.
const opaque = "it is compressed, obfuscated or not a Go binary"

// isPlainGo reports whether f is a Go binary with readable build settings, and so neither compressed nor obfuscated.
// Only then does a failed search for this library prove that the binary lacks it.
func isPlainGo(f archive.PackFile) bool {
	binary := features.Binary{Open: func() (io.ReadCloser, error) { return open(f) }}
	plain, _ := binary.IsPlainGo()
	return plain
}

// requireLibrary returns an error if a release was certainly built without this upgrade library, since servers would
// reject it. That is so if no file contains the library, and one of the server binaries named in servers is an ordinary
// Go binary. Compression or obfuscation could hide the library in any other.
func requireLibrary(files []archive.PackFile, servers []string) (refusal error) {
	for _, f := range files {
		if has, err := read(f, guard.CanAnswer); has || err != nil {
			return err
		}
		if slices.Contains(servers, f.Name) && isPlainGo(f) {
			refusal = cli.Usagef("%s was built without this library, so servers would reject it\n"+
				"Call httpserver.New, daemon.New or upgrade.Probe in its main, and build it again.", term.Clean(f.Name))
		}
	}
	return refusal
}
