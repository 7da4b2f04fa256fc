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
func readKeys(ctx context.Context, s *Session, files []string) ([]archive.PrivateKey, error) {
	// Count the given keys, because with several of them, a given password need not fit each one.
	keysGiven := len(files)
	if cli.FlagText(s.Cmd, "key-env") != "" {
		keysGiven++
	}

	var keys []archive.PrivateKey
	addKey := func(name, text string) error {
		key, err := unlockKey(ctx, s, name, text, keysGiven > 1)
		if err != nil {
			return err
		}
		duplicate := slices.ContainsFunc(keys, func(k archive.PrivateKey) bool { return k.ID() == key.ID() })
		if !duplicate {
			keys = append(keys, key)
		}
		return nil
	}

	for _, file := range files {
		data, err := cli.ReadSecretFile(file)
		if err != nil {
			return nil, err
		}
		if err := addKey(file, string(data)); err != nil {
			return nil, err
		}
	}

	variable, text, err := s.secretOf("key-env")
	if err != nil {
		return keys, err
	}
	if variable != "" {
		if err := addKey(variable, text); err != nil {
			return keys, err
		}
	}

	if len(keys) == 0 {
		return nil, cli.Usagef("specify --key FILE or --key-env NAME")
	}
	return keys, nil
}

// secretOf returns the name and value of the environment variable that flag names. Both are "" if the flag is unset.
func (s *Session) secretOf(flag string) (name, value string, err error) {
	name = cli.FlagText(s.Cmd, flag)
	if name == "" {
		return "", "", nil
	}

	value = s.Getenv(name)
	if value == "" { // the name is not shown: it may be the secret itself
		return "", "", cli.Usagef("--%s must name an environment variable; that variable is not set or empty", flag)
	}
	return "$" + name, value, nil
}

// givenPassword returns the password from --password-file, or else from --password-env, and the name of its source.
// Both are "" if neither flag is set.
func (s *Session) givenPassword() (source, password string, err error) {
	source, password, err = s.secretOf("password-env")
	if err != nil {
		return "", "", err
	}

	if file := cli.FlagText(s.Cmd, "password-file"); file != "" {
		password, err = readSecret(file)
		return file, password, err
	}
	return source, strings.TrimRight(password, "\r\n"), nil
}

// unlockKey parses the secret signing key in text, and decrypts it with the password from the flags or a prompt. name
// identifies the key in messages. hasOtherKeys means that the command was given several keys.
func unlockKey(ctx context.Context, s *Session, name, text string, hasOtherKeys bool) (archive.PrivateKey, error) {
	source, password, err := s.givenPassword()
	if err != nil {
		return archive.PrivateKey{}, err
	}

	s.Progress("reading the key")

	// Accept an unencrypted key that is one of several, because a given password may be meant for another key.
	if key, err := archive.ParsePrivateKey(text, ""); err == nil && hasOtherKeys {
		return key, nil
	}

	// Try the given password, or "" if none was given. A password for a single, unencrypted key is an error.
	key, err := archive.ParsePrivateKey(text, password)
	if !errors.Is(err, archive.ErrPassword) { // the key is unlocked, or no password would help
		nameUnusableKey(err, name)
		return key, err
	}

	// The password is missing or wrong.
	switch {
	case s.Interactive && password == "":
		return promptAndUnlock(ctx, s, name, text)
	case s.Interactive && hasOtherKeys: // the given password may belong to another key
		return promptAndUnlock(ctx, s, name, text)
	case password != "":
		return key, wrongPassword(source)
	}
	return key, cli.Usagef("the key is encrypted and there is no terminal: " +
		"use --password-file FILE or --password-env NAME")
}

// nameUnusableKey amends err, if it is an [archive.Error], to say that name contains no usable key.
func nameUnusableKey(err error, name string) {
	if bad, ok := errors.AsType[*archive.Error](err); ok {
		bad.Name = name
		bad.Detail = "contains no usable key: " + bad.Detail
	}
}

// promptAndUnlock asks for the password of the key name, and decrypts the key's text with it.
func promptAndUnlock(ctx context.Context, s *Session, name, text string) (archive.PrivateKey, error) {
	s.Progress("")
	typed, err := s.AskSecret(ctx, "Password of "+term.Clean(name)+": ")
	if err != nil {
		return archive.PrivateKey{}, err
	}
	s.Progress("decrypting the key")
	return archive.ParsePrivateKey(text, typed)
}
