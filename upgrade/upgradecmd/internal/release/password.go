package release

import (
	"context"
	"strings"
	"unicode"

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

// readNewPassword reads the password for a new key, and rejects one that could not be typed again.
func readNewPassword(path string) (string, error) {
	text, err := readSecret(path)
	if err != nil {
		return "", err
	}
	if fault := passwordFault(text); fault != "" {
		return "", cli.Usagef("the password in %s %s", term.Clean(path), fault)
	}
	return text, nil
}

// wrongPassword reports a wrong password, pointing out file content that is easy to overlook.
func wrongPassword(path, password string) error {
	why := passwordFault(password)
	switch {
	case why != "":
	case strings.Contains(password, "\n"):
		why = "has more than one line, and all of them count"
	case password != strings.TrimSpace(password):
		why = "has a space at an end, which counts"
	case plaintext.Value(password) != password:
		why = "is in quotes, which count"
	default:
		why = "does not match the key"
	}
	return &archive.Error{Reason: archive.BadKey, Name: path, Detail: "the password there " + why,
		Err: archive.ErrPassword}
}

// passwordFault describes how an editor seems to have altered text, the content of a password file, or returns "".
func passwordFault(text string) string {
	if looksLikeUTF16Password(text) {
		return "is in UTF-16 without a byte-order mark: save it as UTF-8"
	}

	// Random bytes are a valid password. They do not come from an editor, so the checks below do not apply.
	if strings.ContainsFunc(plaintext.Trim(text), isNotText) {
		return ""
	}

	if what := plaintext.DescribeOddChar(text); what != "" {
		return "has " + what + " in it: type it again"
	}

	first, _, more := strings.Cut(text, "\n")
	switch {
	case strings.TrimSpace(first) == "":
		return "begins with a blank line: remove it"
	case more && strings.HasPrefix(first, "#"):
		return "begins with a comment, which would be part of the password: remove that line"
	}
	return ""
}

// looksLikeUTF16Password reports whether text, the content of a password file, seems to be UTF-16. The file's last "\n"
// was trimmed from text. In UTF-16 that is half of a character, so text is also tried with it restored.
func looksLikeUTF16Password(text string) bool {
	return plaintext.DescribeEncoding([]byte(text)) == plaintext.IsUTF16 ||
		plaintext.DescribeEncoding([]byte(text+"\n")) == plaintext.IsUTF16
}

// isNotText reports whether r is invalid UTF-8, or neither printable nor common white space.
func isNotText(r rune) bool {
	switch r {
	case unicode.ReplacementChar:
		return true
	case '\n', '\r', '\t', '\u00a0':
		return false
	}
	return !unicode.IsPrint(r)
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
