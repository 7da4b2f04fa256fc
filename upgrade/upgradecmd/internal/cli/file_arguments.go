package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/secret"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/download"
)

// CompleteArchive is the shell completion for a command whose only argument is a release archive.
func CompleteArchive(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return []string{"zip", "tgz", "tar.gz"}, cobra.ShellCompDirectiveFilterFileExt
}

// IsArchiveName reports whether word names a file rather than a command: it has a slash or an archive extension.
func IsArchiveName(word string) bool {
	if strings.ContainsAny(word, `/\`) || word == "-" {
		return true
	}
	for _, end := range []string{".zip", ".tgz", ".tar.gz"} {
		if strings.HasSuffix(strings.ToLower(word), end) && len(word) > len(end) {
			return true
		}
	}
	return false
}

// FileWord returns a file name for a suggested command line, with "./" if it could be mistaken for a subcommand.
func FileWord(name string) string {
	if IsArchiveName(name) {
		return name
	}
	return "./" + name
}

// IsStream reports whether name is a URL, or the standard input.
func IsStream(name string) bool { return name == "-" || download.IsURL(name) }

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

// A ContextWriter writes to W until Ctx is done.
type ContextWriter struct {
	Ctx context.Context
	W   io.Writer
}

func (w ContextWriter) Write(p []byte) (int, error) {
	if w.Ctx.Err() != nil {
		return 0, context.Cause(w.Ctx)
	}
	return w.W.Write(p)
}
