package cli

import (
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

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
