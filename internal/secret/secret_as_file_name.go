package secret

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// CheckFile returns an error if name, which should be the file of a secret, may be the secret itself. The error wraps
// [fs.ErrNotExist] and omits name. If the result is nil, messages may show name; the file need not exist.
func CheckFile(name string) error {
	if _, err := os.Lstat(name); err == nil || name == "" {
		return nil
	}
	if IsKey(name) {
		return fmt.Errorf("%w: %w; put the key in a file, and give the name of that file", fs.ErrNotExist, ErrKey)
	}
	if hasUsualEnding(name) || beginsWithDirectory(name) {
		return nil
	}
	return fmt.Errorf("%w: its name is not shown, because it may be the secret itself; "+
		"put the secret in a file, and give the path of that file", fs.ErrNotExist)
}

// hasUsualEnding reports whether the extension of name, or else its last element, is usual for the file of a secret.
func hasUsualEnding(name string) bool {
	ending := name[strings.LastIndexAny(name, `./\`)+1:]
	usual := strings.Fields("key sec pem der crt pfx p12 token jwt password pass pw secret txt json env")
	return slices.Contains(usual, strings.ToLower(ending))
}

// beginsWithDirectory reports whether name has several elements, of which the first exists. A slash alone says little,
// because base64 has slashes too.
func beginsWithDirectory(name string) bool {
	slashed := filepath.ToSlash(name)
	relative := strings.TrimLeft(slashed, "/")
	first, _, found := strings.Cut(relative, "/")
	if !found {
		return false
	}
	if first == "~" {
		return true
	}

	root := slashed[:len(slashed)-len(relative)]
	_, err := os.Lstat(root + first + "/")
	return err == nil || errors.Is(err, fs.ErrPermission)
}
