package web

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// readOrCreate returns the content of a file. If the file is missing, it creates it from text, atomically, so that a
// power loss cannot leave a truncated secret.
func readOrCreate(path string, text func() string) (string, error) {
	b, err := os.ReadFile(path)
	if err == nil && len(b) == 0 {
		return "", fmt.Errorf("%s is empty; remove it to have a new one made", path)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return string(b), err
	}
	made := text() + "\n"
	return made, WriteAtomic(path, made)
}

// WriteAtomic atomically replaces the file at path. It writes nothing if the file already contains text, so that a
// server can start on a full disk.
func WriteAtomic(path, text string) error {
	if now, err := os.ReadFile(path); err == nil && string(now) == text {
		return nil
	}
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

func randomHex(n int) string {
	b := make([]byte, n)
	rand.Read(b)
	return hex.EncodeToString(b)
}
