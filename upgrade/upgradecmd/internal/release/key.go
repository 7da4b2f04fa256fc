package release

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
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

func (t Config) sign() *cobra.Command {
	cmd := cli.Leaf("sign --key FILE ARCHIVE", "Sign an archive",
		`Verify an archive and sign it, replacing any earlier signature by the same key.
The archive is replaced atomically unless --out is set. Keys and signatures are
compatible with minisign.`)
	cmd.Flags().String("key", "", "secret key file, accessible only to its owner")
	cmd.Flags().String("out", "", "output file (default: replace ARCHIVE)")
	addPassword(cmd)
	addKeyEnv(cmd)
	cmd.ValidArgsFunction = cli.CompleteArchive
	cmd.RunE = t.Run(runSign)
	return cmd
}

type signResult struct {
	File     string           `json:"file"`
	Key      string           `json:"key"`
	Manifest archive.Manifest `json:"manifest"` // empty if the archive has none
}

func runSign(ctx context.Context, s *Session, args []string) error {
	var keyFiles []string
	if file := cli.FlagText(s.Cmd, "key"); file != "" {
		keyFiles = []string{file}
	}
	hasKeyFile := len(keyFiles) > 0
	hasKeyEnv := cli.FlagText(s.Cmd, "key-env") != ""
	exactlyOneKey := hasKeyFile != hasKeyEnv
	if len(args) != 1 || !exactlyOneKey {
		return cli.Usagef("specify --key FILE and one archive to sign")
	}

	out := cli.FlagText(s.Cmd, "out")
	if out == "" {
		if cli.IsStream(args[0]) {
			return cli.Usagef("--out FILE is required when the archive is a URL or standard input")
		}
		out = args[0]
	}

	file, err := s.Open(ctx, args[0], nil)
	if err != nil {
		return err
	}
	defer file.Close()
	manifest := file.manifest()
	if err := refuseExpired(manifest); err != nil {
		return err
	}

	s.OnInterrupt("The archive is unchanged.")
	keys, err := readKeys(ctx, s, keyFiles)
	if err != nil {
		return err
	}
	key := keys[0]

	// The signed archive gets the permissions of the original.
	info, err := file.Stat()
	if err != nil {
		return fmt.Errorf("sign: %w", err)
	}
	s.Progress("signing")
	err = writeFile(out, info.Mode().Perm(), func(w io.Writer) error {
		return archive.Sign(cli.ContextWriter{Ctx: ctx, W: w}, file, file.Size, key, "")
	})
	if err != nil {
		return err
	}

	s.Result(signResult{File: out, Key: key.ID(), Manifest: manifest}, func() []string {
		return []string{s.View.Step("signed", "by "+key.ID()+", "+screen.ValidText(manifest))}
	})
	return nil
}

// refuseExpired returns a refusal if the archive with the manifest m has expired.
func refuseExpired(m archive.Manifest) error {
	if m.Expires.IsZero() || m.Expires.After(time.Now()) {
		return nil
	}
	return &api.Refusal{
		Kind:    api.Untrusted,
		Reason:  archive.Expired,
		Message: "the archive expired on " + screen.ExpiryText(m.Expires) + ", so servers would reject it",
		Remedy:  "pack it again with a later --expires",
	}
}
