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
	text := strings.TrimSpace(string(plaintext.Trimmed(data)))

	// Take the token out of a JSON response.
	var response struct{ Token string }
	if err := json.Unmarshal([]byte(text), &response); err == nil && response.Token != "" {
		text = response.Token
	}

	// Strip "Authorization:" and "Bearer", each of which may be missing.
	if name, rest, ok := strings.Cut(text, ":"); ok && strings.EqualFold(name, "Authorization") {
		text = strings.TrimSpace(rest)
	}
	if scheme, rest, ok := strings.Cut(text, " "); ok && strings.EqualFold(scheme, "Bearer") {
		text = strings.TrimSpace(rest)
	}

	if !plaintext.IsWord(text) {
		return "", usagef("%s does not contain a token: one word of ASCII characters, without quotes", term.Clean(path))
	}
	return text, nil
}
