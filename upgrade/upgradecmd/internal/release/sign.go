package release

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
)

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
