package release

import (
	"context"
	"strings"
	"unicode/utf8"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// readSecret reads a file that holds a secret, without its last line end.
func readSecret(path string) (string, error) {
	data, err := cli.ReadSecretFile(path)
	return strings.TrimRight(string(plaintext.Decode(data)), "\r\n"), err
}

// readNewPassword reads the password for a new key. It rejects a first line that was hardly meant to be part of it.
func readNewPassword(path string) (string, error) {
	text, err := readSecret(path)
	if err != nil || !utf8.ValidString(text) { // random bytes are a valid password, whatever they begin with
		return text, err
	}

	first, _, hasMoreLines := strings.Cut(text, "\n")
	beginsWithComment := hasMoreLines && strings.HasPrefix(first, "#")
	if strings.TrimSpace(first) == "" || beginsWithComment {
		return "", cli.Usagef("the password in %s begins with a blank line or a comment: remove that line",
			term.Clean(path))
	}
	return text, nil
}

// wrongPassword reports that the password in the file at path is wrong.
func wrongPassword(path string) error {
	const detail = "the password there does not match the key; " +
		"everything but the last line end counts, including spaces and quotes"
	return &archive.Error{Reason: archive.BadKey, Name: path, Detail: detail, Err: archive.ErrPassword}
}

// newPassword reads or prompts for the password of a new key; "" means no encryption.
func newPassword(ctx context.Context, s *Session) (string, error) {
	file := cli.FlagText(s.Cmd, "password-file")
	noPassword := cli.FlagBool(s.Cmd, "no-password")
	out := cli.FlagText(s.Cmd, "out")

	switch {
	case noPassword && file != "":
		return "", cli.Usagef("--no-password and --password-file are mutually exclusive")
	case noPassword:
		return "", nil
	case file != "":
		return readNewPassword(file)
	case !s.Interactive:
		return "", cli.Usagef("no terminal to prompt for a password\nUse a file:   %s\nNo password:  %s",
			s.View.Hint("keygen", "--out", out, "--password-file", "FILE"),
			s.View.Hint("keygen", "--out", out, "--no-password"))
	}

	first, err := s.AskSecret(ctx, "Password for the new key: ")
	if err != nil {
		return "", err
	}
	if first == "" {
		return "", cli.Usagef("the password is empty; to create an unencrypted key:  %s",
			s.View.Hint("keygen", "--out", out, "--no-password"))
	}

	second, err := s.AskSecret(ctx, "Repeat the password: ")
	if err != nil {
		return "", err
	}
	if first != second {
		return "", cli.Usagef("the two passwords differ; no key was written")
	}
	return first, nil
}
