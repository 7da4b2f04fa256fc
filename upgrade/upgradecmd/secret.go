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
	var answer struct{ Token string }
	if json.Unmarshal([]byte(text), &answer) == nil && answer.Token != "" {
		text = answer.Token
	}
	text = plaintext.Cell(text)
	if name, rest, ok := strings.Cut(text, ":"); ok && strings.EqualFold(name, "Authorization") {
		text = plaintext.Trim(rest)
	}
	if scheme, rest, ok := strings.Cut(text, " "); ok && strings.EqualFold(scheme, "Bearer") {
		text = plaintext.Trim(rest)
	}
	if text == "" || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", usagef("%s does not contain a token (one word of ASCII characters): it %s",
			term.Clean(path), tokenFault(text))
	}
	return text, nil
}

// tokenFault explains why text is not a valid token. It never quotes text, which may contain a secret.
func tokenFault(text string) string {
	fault := plaintext.Fault([]byte(text))
	switch line, _, more := strings.Cut(text, "\n"); {
	case fault != "":
		return fault
	case strings.HasPrefix(line, "#"):
		return "has a comment in line 1: keep only the token"
	case strings.HasPrefix(line, "{"):
		return "seems to be the answer of a server, and an editor has changed it: save it again"
	case more:
		return "has more than one line: keep only the token"
	case strings.Contains(line, " "):
		return "has a space in it"
	}
	return "has a character beyond ASCII"
}
