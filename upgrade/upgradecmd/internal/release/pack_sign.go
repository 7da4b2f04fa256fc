package release

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// packKeys returns the keys with which pack signs, or none if no flag asks for a signature. It refuses if the probe has
// left warnings, which someone must read before the release is signed.
func packKeys(ctx context.Context, s *Session, warnings []string) ([]archive.PrivateKey, error) {
	// An empty value counts, so that an unset variable in a script cannot produce an unsigned archive.
	signs := slices.ContainsFunc([]string{"key", "key-env", "password-file", "password-env"}, s.Cmd.Flags().Changed)
	switch {
	case !signs:
		return nil, nil
	case len(warnings) > 0:
		return nil, cli.Usagef("%s\nFix this. If it affects only this machine, pack without a key, then sign.",
			term.Clean(strings.Join(warnings, ". ")))
	}
	return readKeys(ctx, s, cli.FlagList(s.Cmd, "key"))
}

// protectInputs returns an error if writing out would replace a key, its password or one of files.
func protectInputs(s *Session, out string, files []archive.PackFile) error {
	inputs := append(cli.FlagList(s.Cmd, "key"), cli.FlagText(s.Cmd, "password-file"))
	for i := range files {
		inputs = append(inputs, files[i].Path)
	}
	existing, _ := os.Stat(out) // SameFile is false for a missing file
	for _, name := range inputs {
		input, _ := os.Stat(name)
		if os.SameFile(existing, input) {
			return cli.Usagef("the archive would replace %s; choose another --out", term.Clean(name))
		}
	}
	return nil
}
