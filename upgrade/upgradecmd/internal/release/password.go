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

// readNewPassword reads the password of a key to be made, and refuses one that its owner
// could not type again.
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

// wrongPassword says of a password that does not fit what its owner may not see in the
// file. All of that counts, but for its last line end.
func wrongPassword(path, password string) error {
	why := passwordFault(password)
	switch {
	case why != "":
	case strings.Contains(password, "\n"):
		why = "has more than one line, and all of them count"
	case password != strings.TrimSpace(password):
		why = "has a space at an end, which counts"
	case plaintext.Value(password) != password:
		why = "stands in quotes, which count"
	default:
		why = "does not fit the key"
	}
	return &archive.Error{Reason: archive.BadKey, Name: path, Detail: "the password there " + why,
		Err: archive.ErrPassword}
}

// passwordFault says what an editor or a system has made of a password that somebody had
// typed. Bytes that nobody types are a password too.
func passwordFault(text string) string {
	for _, whole := range []string{text, text + "\n"} { // half of the last line end is off
		if plaintext.Trace([]byte(whole)) == "is in UTF-16" {
			return "is in UTF-16 without a byte-order mark: save it as UTF-8"
		}
	}
	core := plaintext.Trim(text)
	if strings.ContainsFunc(core, func(r rune) bool {
		return r == unicode.ReplacementChar || r != '\n' && r != '\r' && r != '\t' && r != '\u00a0' && !unicode.IsPrint(r)
	}) {
		return ""
	}
	if what := plaintext.Strange(text); what != "" {
		return "has " + what + " in it: type it again"
	}
	first, _, more := strings.Cut(text, "\n")
	switch {
	case strings.TrimSpace(first) == "":
		return "begins with a blank line: take it out"
	case more && strings.HasPrefix(first, "#"):
		return "begins with a comment, which would belong to it: take that line out"
	}
	return ""
}

// newPassword asks for the password of a new key, twice; "" is none.
func newPassword(ctx context.Context, s *Session) (string, error) {
	file := cli.FlagText(s.Cmd, "password-file")
	switch {
	case cli.FlagBool(s.Cmd, "no-password") && file != "":
		return "", cli.Usagef("--no-password and --password-file contradict each other")
	case cli.FlagBool(s.Cmd, "no-password"):
		return "", nil
	case file != "":
		return readNewPassword(file)
	case !s.Interactive:
		return "", cli.Usagef("there is no terminal to ask for a password on\nGive one:  %s\nOr none:   %s",
			s.View.Hint("keygen", "--out", cli.FlagText(s.Cmd, "out"), "--password-file", "FILE"),
			s.View.Hint("keygen", "--out", cli.FlagText(s.Cmd, "out"), "--no-password"))
	}
	first, err := s.AskSecret(ctx, "Password for the new key: ")
	if err != nil {
		return "", err
	}
	if first == "" {
		return "", cli.Usagef("the password is empty; to make a key without one:  %s",
			s.View.Hint("keygen", "--out", cli.FlagText(s.Cmd, "out"), "--no-password"))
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
