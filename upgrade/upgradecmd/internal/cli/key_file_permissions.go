package cli

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"runtime"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/secret"
)

// ReadSecretFile reads a secret, and rejects a file that other users can access.
func ReadSecretFile(path string) ([]byte, error) {
	if err := secret.CheckFile(path); err != nil {
		return nil, fmt.Errorf("read the secret: %w", err)
	}

	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("read the secret: %w", err)
	}
	hasUnixMode := runtime.GOOS != "windows" && info.Mode().IsRegular()
	if hasUnixMode && info.Mode().Perm()&0o077 != 0 {
		return nil, fmt.Errorf("read the secret %s: others may read it, mode %04o: %w; "+
			"make a new secret, then: chmod 600 %s", path, info.Mode().Perm(), fs.ErrPermission, path)
	}
	if info.Size() > 64<<10 {
		return nil, fmt.Errorf("read the secret %s: the file is too large (%d bytes): %w",
			path, info.Size(), fs.ErrInvalid)
	}

	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the secret: %w", err)
	}
	if len(bytes.Trim(plaintext.Decode(data), "\r\n")) == 0 {
		return nil, fmt.Errorf("read the secret %s: it is empty: %w", path, fs.ErrInvalid)
	}
	return data, nil
}
