package upgradecmd

import (
	"encoding/json"
	"strings"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/cli"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// readToken returns the bearer token in the file at path. The file may contain the bare token, an Authorization header,
// or a JSON response with a Token field.
func readToken(path string) (string, error) {
	data, err := cli.ReadSecretFile(path)
	if err != nil {
		return "", err
	}
	text := string(plaintext.Trimmed(data))

	// Take the token out of a JSON response.
	var response struct{ Token string }
	if err := json.Unmarshal([]byte(text), &response); err == nil && response.Token != "" {
		text = response.Token
	}
	text = plaintext.Cell(text)

	// Strip "Authorization:" and "Bearer", each of which may be missing.
	if name, rest, ok := strings.Cut(text, ":"); ok && strings.EqualFold(name, "Authorization") {
		text = plaintext.Trim(rest)
	}
	if scheme, rest, ok := strings.Cut(text, " "); ok && strings.EqualFold(scheme, "Bearer") {
		text = plaintext.Trim(rest)
	}

	notVisibleASCII := func(r rune) bool { return r <= ' ' || r > '~' }
	if text == "" || strings.ContainsFunc(text, notVisibleASCII) {
		return "", usagef("%s does not contain a token (one word of ASCII characters): it %s",
			term.Clean(path), tokenFault(text))
	}
	return text, nil
}

// tokenFault explains why text is not a valid token. It never quotes text, which may contain a secret.
func tokenFault(text string) string {
	if fault := plaintext.Fault([]byte(text)); fault != "" {
		return fault
	}

	line, _, hasMoreLines := strings.Cut(text, "\n")
	switch {
	case strings.HasPrefix(line, "#"):
		return "has a comment in line 1: keep only the token"
	case strings.HasPrefix(line, "{"):
		return "seems to be the answer of a server, and an editor has changed it: save it again"
	case hasMoreLines:
		return "has more than one line: keep only the token"
	case strings.Contains(line, " "):
		return "has a space in it"
	}
	return "has a character beyond ASCII"
}
