package release

import (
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
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func (t Config) keygen() *cobra.Command {
	cmd := cli.Leaf("keygen --out NAME", "Make a key that signs archives",
		`Make NAME.key, which signs, and NAME.pub, which servers are given to check what
it signed. Both are as minisign writes them. The key is encrypted with a
password, asked for or read from a file, unless --no-password says otherwise.
Files that are there already are never overwritten.`)
	cmd.Flags().String("out", "", "name of the files, without .key and .pub")
	cmd.Flags().Bool("no-password", false, "do not encrypt the key; then its file is all it takes to sign")
	addPassword(cmd)
	cmd.RunE = t.Run(runKeygen)
	return cmd
}

func addPassword(cmd *cobra.Command) {
	cmd.Flags().String("password-file", "", "file with the password of the key; nobody else may read it")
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
		return cli.Usagef("give --out NAME; NAME.key and NAME.pub are written")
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
	s.Progress("making a key")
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
		os.Remove(name + ".key") // made a moment ago by this very command
		return err
	}
	s.Result(keyResult{key.ID(), name + ".key", name + ".pub", key.Public().String()}, func() []string {
		v := s.View
		return []string{
			v.Step("wrote", term.Clean(name)+".key (mode 0600, keep it offline) and "+term.Clean(name)+".pub"),
			"Key " + key.ID() + ". Sign with it:  " + v.Hint("sign", "--key", name+".key", "FILE"),
		}
	})
	return nil
}

func refuseOverwrite(file string) error {
	return &os.PathError{Op: "make a key in", Path: file, Err: fmt.Errorf("%w; a key that is lost cannot be made again, so give another --out", os.ErrExist)}
}

// writeNew makes a file that was not there.
func writeNew(name string, mode os.FileMode, text string) (err error) {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, os.ErrExist) {
		return refuseOverwrite(name)
	}
	if err != nil {
		return fmt.Errorf("make a key: %w", err)
	}
	_, err = io.WriteString(f, text)
	if err == nil {
		err = f.Sync()
	}
	if e := f.Close(); err == nil {
		err = e
	}
	if err != nil {
		os.Remove(name)
		return fmt.Errorf("make a key: %w", err)
	}
	return nil
}

func (t Config) sign() *cobra.Command {
	cmd := cli.Leaf("sign --key FILE ARCHIVE", "Sign an archive",
		`Add the signature of a key to an archive, or replace the one it made before.
What is signed is checked first. The archive is replaced as a whole, or with
--out a new one is written. minisign can check the signature, and its keys can
be used.`)
	cmd.Flags().String("key", "", "file of the key that signs; nobody else may read it")
	cmd.Flags().String("out", "", "file to write in place of ARCHIVE")
	addPassword(cmd)
	addKeyEnv(cmd)
	cmd.ValidArgsFunction = cli.CompleteArchive
	cmd.RunE = t.Run(runSign)
	return cmd
}

type signResult struct {
	File     string           `json:"file"`
	Key      string           `json:"key"`
	Manifest archive.Manifest `json:"manifest"` // without product and version if it has none
}

func runSign(ctx context.Context, s *Session, args []string) error {
	keyFiles := slices.DeleteFunc([]string{cli.FlagText(s.Cmd, "key")}, func(file string) bool { return file == "" })
	if len(args) != 1 || (len(keyFiles) == 0) == (cli.FlagText(s.Cmd, "key-env") == "") {
		return cli.Usagef("give --key FILE and one archive to sign")
	}
	if cli.IsStream(args[0]) && cli.FlagText(s.Cmd, "out") == "" {
		return cli.Usagef("give --out FILE: what is signed is no file")
	}
	file, err := s.Open(ctx, args[0], nil)
	if err != nil {
		return err
	}
	defer file.Close()
	if m := file.manifest(); !m.Expires.IsZero() && !m.Expires.After(time.Now()) {
		return &api.Refusal{Kind: api.Untrusted, Reason: archive.Expired,
			Message: "the archive expired on " + s.ExpiryText(m.Expires) + ", and no server would take it",
			Remedy:  "pack it again with a later --expires"}
	}
	s.OnInterrupt("The archive is as it was.")
	keys, err := readKeys(ctx, s, keyFiles)
	if err != nil {
		return err
	}
	key := keys[0]
	info, err := file.Stat()
	if err != nil {
		return fmt.Errorf("sign: %w", err)
	}
	out := cli.FlagText(s.Cmd, "out")
	if out == "" {
		out = args[0]
	}
	s.Progress("signing")
	err = writeFile(out, info.Mode().Perm(), func(w io.Writer) error {
		return archive.Sign(&contextWriter{ctx, w}, file, file.Size, key, "")
	})
	if err != nil {
		return err
	}
	manifest := file.manifest()
	s.Result(signResult{out, key.ID(), manifest}, func() []string {
		return []string{s.View.Step("signed", "by "+key.ID()+", "+s.ValidText(manifest))}
	})
	return nil
}
