package release

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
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
	s.OnInterrupt("No key was written.")
	for _, file := range []string{name + ".key", name + ".pub"} {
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
	if err := writeNew(name+".key", 0o600, text); err != nil {
		return err
	}
	if err := writeNew(name+".pub", 0o644, key.Public().Text()); err != nil {
		os.Remove(name + ".key") // created above
		return err
	}
	s.Result(keyResult{key.ID(), name + ".key", name + ".pub", key.Public().String()}, func() []string {
		v := s.View
		return []string{
			v.Step("wrote", term.Clean(name)+".key (mode 0600, keep it offline) and "+term.Clean(name)+".pub"),
			"Key " + key.ID() + ". Sign with it:  " + v.Hint("pack", "--key", name+".key", "BINARY"),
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
	_, err = io.WriteString(f, text)
	if err = cmp.Or(err, f.Sync(), f.Close()); err != nil {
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
	keyFiles := slices.DeleteFunc([]string{cli.FlagText(s.Cmd, "key")}, func(file string) bool { return file == "" })
	if len(args) != 1 || (len(keyFiles) == 0) == (cli.FlagText(s.Cmd, "key-env") == "") {
		return cli.Usagef("specify --key FILE and one archive to sign")
	}
	if cli.IsStream(args[0]) && cli.FlagText(s.Cmd, "out") == "" {
		return cli.Usagef("--out FILE is required when the archive is a URL or standard input")
	}
	file, err := s.Open(ctx, args[0], nil)
	if err != nil {
		return err
	}
	defer file.Close()
	if m := file.manifest(); !m.Expires.IsZero() && !m.Expires.After(time.Now()) {
		return &api.Refusal{Kind: api.Untrusted, Reason: archive.Expired,
			Message: "the archive expired on " + screen.ExpiryText(m.Expires) + ", so servers would reject it",
			Remedy:  "pack it again with a later --expires"}
	}
	s.OnInterrupt("The archive is unchanged.")
	keys, err := readKeys(ctx, s, keyFiles)
	if err != nil {
		return err
	}
	key := keys[0]
	info, err := file.Stat()
	if err != nil {
		return fmt.Errorf("sign: %w", err)
	}
	out := cmp.Or(cli.FlagText(s.Cmd, "out"), args[0])
	s.Progress("signing")
	err = writeFile(out, info.Mode().Perm(), func(w io.Writer) error {
		return archive.Sign(cli.ContextWriter{Ctx: ctx, W: w}, file, file.Size, key, "")
	})
	if err != nil {
		return err
	}
	manifest := file.manifest()
	s.Result(signResult{out, key.ID(), manifest}, func() []string {
		return []string{s.View.Step("signed", "by "+key.ID()+", "+screen.ValidText(manifest))}
	})
	return nil
}
