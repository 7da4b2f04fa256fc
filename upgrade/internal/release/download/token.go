package download

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/secret"
)

// A tokenFile is the file with the bearer token of a feed.
type tokenFile struct {
	given string // the setting, which may be the token itself by mistake; "" if there is none
	path  string // absolute, because the server may change its directory later
}

func newTokenFile(given string) tokenFile {
	path, err := filepath.Abs(given)
	if err != nil {
		path = given
	}
	return tokenFile{given: given, path: path}
}

// read returns the token. A leading "Bearer " is ignored.
func (f tokenFile) read() (string, error) {
	r, err := openFile(f.path, 0)
	if err != nil {
		return "", fmt.Errorf("read the token: %w", cmp.Or(secret.CheckFile(f.given), err))
	}
	defer r.Close()

	data, err := io.ReadAll(io.LimitReader(r, 64<<10))
	token := strings.TrimPrefix(strings.TrimSpace(string(plaintext.Decode(data))), "Bearer ")
	if err == nil && !plaintext.IsWord(token) {
		cause := errors.New("it is not one word of ASCII characters, without quotes")
		err = &os.PathError{Op: "read the token in", Path: f.path, Err: cause}
	}
	return token, err
}
