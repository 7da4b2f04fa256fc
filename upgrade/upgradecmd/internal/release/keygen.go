package release

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t Config) keygen() *cobra.Command {
	cmd := cli.Leaf("keygen --out NAME", "Generate a signing key pair",
		`Write the secret key NAME.key and the public key NAME.pub in minisign format.
The secret key is encrypted with a password unless --no-password is set.
Existing files are never overwritten.`)
	cmd.Flags().String("out", "", "output path, without .key or .pub")
	cmd.Flags().Bool("no-password", false, "do not encrypt the key; anyone with the file can sign")
	addPassword(cmd)
	cmd.RunE = t.Run(runKeygen)
	return cmd
}

func addPassword(cmd *cobra.Command) {
	cmd.Flags().String("password-file", "", "key password file, accessible only to its owner")
}

type keyResult struct {
	ID     string `json:"id"`
	Key    string `json:"key"`
	Public string `json:"public"`
	Text   string `json:"public_text"`
}

func runKeygen(ctx context.Context, s *Session, args []string) error {
	name := cli.FlagText(s.Cmd, "out")
	if name == "" || len(args) > 0 {
		return cli.Usagef("specify --out NAME to write NAME.key and NAME.pub")
	}
	secretFile := name + ".key"
	publicFile := name + ".pub"

	// Refuse existing files before asking for a password.
	s.OnInterrupt("No key was written.")
	for _, file := range []string{secretFile, publicFile} {
		if _, err := os.Lstat(file); err == nil {
			return refuseOverwrite(file)
		}
	}
	password, err := newPassword(ctx, s)
	if err != nil {
		return err
	}

	s.Progress("generating a key")
	key, err := archive.GenerateKey()
	if err != nil {
		return err
	}
	text, err := key.Text(password)
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	// Write both files, or neither.
	if err := writeNew(secretFile, 0o600, text); err != nil {
		return err
	}
	if err := writeNew(publicFile, 0o644, key.Public().Text()); err != nil {
		os.Remove(secretFile)
		return err
	}

	result := keyResult{ID: key.ID(), Key: secretFile, Public: publicFile, Text: key.Public().String()}
	s.Result(result, func() []string {
		v := s.View
		return []string{
			v.Step("wrote", term.Clean(name)+".key (mode 0600, keep it offline) and "+term.Clean(name)+".pub"),
			"Key " + key.ID() + ". Sign with it:  " + v.Hint("pack", "--key", secretFile, "BINARY"),
		}
	})
	return nil
}

func refuseOverwrite(file string) error {
	return &os.PathError{Op: "create key", Path: file,
		Err: fmt.Errorf("%w; keys are never overwritten, so choose another --out", os.ErrExist)}
}

// writeNew creates a file that must not exist yet.
func writeNew(name string, mode os.FileMode, text string) (err error) {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, os.ErrExist) {
		return refuseOverwrite(name)
	}
	if err != nil {
		return fmt.Errorf("create key: %w", err)
	}

	_, writeErr := io.WriteString(f, text)
	if err := cmp.Or(writeErr, f.Sync(), f.Close()); err != nil {
		os.Remove(name)
		return fmt.Errorf("create key: %w", err)
	}
	return nil
}
