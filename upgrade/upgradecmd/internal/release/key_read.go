package release

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

func addKeyEnv(cmd *cobra.Command) {
	cmd.Flags().String("key-env", "", "environment variable that contains a secret key")
	cmd.Flags().String("password-env", "", "environment variable that contains the key password")
}

// readKeys returns the distinct keys from files and --key-env. It fails if there are none.
func readKeys(ctx context.Context, s *Session, files []string) (keys []archive.PrivateKey, err error) {
	add := func(name, text string) error {
		key, err := unlockKey(ctx, s, name, text, len(files) > 1 || len(files) == 1 && cli.FlagText(s.Cmd, "key-env") != "")
		if err == nil && !slices.ContainsFunc(keys, func(k archive.PrivateKey) bool { return k.ID() == key.ID() }) {
			keys = append(keys, key)
		}
		return err
	}
	for _, file := range files {
		data, err := cli.ReadSecretFile(file)
		if err == nil {
			err = add(file, string(data))
		}
		if err != nil {
			return nil, err
		}
	}
	name, text, err := s.secretOf("key-env")
	switch {
	case err == nil && name != "":
		err = add(name, text)
	case err == nil && len(keys) == 0:
		err = cli.Usagef("specify --key FILE or --key-env NAME")
	}
	return keys, err
}

// secretOf returns the name and value of the environment variable that flag names. Both are "" if the flag is unset.
func (s *Session) secretOf(flag string) (name, value string, err error) {
	if name = cli.FlagText(s.Cmd, flag); name == "" {
		return "", "", nil
	}
	if value = s.Getenv(name); value == "" { // the name is not shown: it may be the secret itself
		return "", "", cli.Usagef("--%s must name an environment variable; that variable is not set or empty", flag)
	}
	return "$" + name, value, nil
}

// unlockKey parses the secret signing key in text, and decrypts it with the password from the flags or a prompt. name
// identifies it in messages. several means that the command has other keys too, to which the given password may belong,
// so a mismatch leads to a prompt if there is a terminal.
func unlockKey(ctx context.Context, s *Session, name, text string, several bool) (archive.PrivateKey, error) {
	from, password, err := s.secretOf("password-env")
	password = strings.TrimRight(password, "\r\n")
	if file := cli.FlagText(s.Cmd, "password-file"); err == nil && file != "" {
		from = file
		password, err = readSecret(file)
	}
	if err != nil {
		return archive.PrivateKey{}, err
	}
	s.Progress("reading the key")
	if key, err := archive.ParsePrivateKey(text, ""); err == nil && several {
		return key, nil
	}
	key, err := archive.ParsePrivateKey(text, password)
	if !errors.Is(err, archive.ErrPassword) {
		var bad *archive.Error
		if errors.As(err, &bad) {
			bad.Name = name
			bad.Detail = "contains no usable key: " + bad.Detail
		}
		return key, err
	}
	if password != "" && !(several && s.Interactive) {
		return key, wrongPassword(from, password)
	}
	if !s.Interactive {
		return key, cli.Usagef("the key is encrypted and there is no terminal: " +
			"use --password-file FILE or --password-env NAME")
	}
	s.Progress("")
	if password, err = s.AskSecret(ctx, "Password of "+term.Clean(name)+": "); err != nil {
		return key, err
	}
	s.Progress("decrypting the key")
	return archive.ParsePrivateKey(text, password)
}
