package upgradecmd

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/leaderlast/leaderlast/upgrade/internal/release/download"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// maxSpooled is the maximum size of an archive from a URL or standard input.
const maxSpooled = 4 << 30

// spool copies an archive from a URL or standard input to a temporary file, since it is read more than once. The caller
// removes the file. admit, if not nil, may refuse a download by its declared size.
//
// The command does the download, so that no server can be made to fetch an arbitrary URL.
func (s *session) spool(ctx context.Context, name string, admit func(size int64) error) (path string, err error) {
	f, err := os.CreateTemp("", "upgrade-*")
	if err != nil {
		return "", fmt.Errorf("keep the archive on this machine: %w; TMPDIR names the directory for it", err)
	}
	defer f.Close()

	if name == "-" {
		err = s.readInput(ctx, f)
	} else {
		err = s.downloadArchive(ctx, name, f.Name(), admit)
	}
	if err != nil {
		os.Remove(f.Name())
	}
	return f.Name(), err
}

// downloadArchive downloads url to the file at path, and shows the progress.
func (s *session) downloadArchive(ctx context.Context, url, path string, admit func(size int64) error) error {
	s.reporter.Doing("downloading")

	// Show the progress in large steps, because each new text becomes a line if there is no terminal.
	const stepSize = 16 << 20
	var shownStep int64
	showProgress := func(received int64) {
		if step := received / stepSize; step != shownStep {
			shownStep = step
			s.reporter.Doing("downloading, " + term.SizeText(received))
		}
	}
	return download.File(ctx, url, path, maxSpooled, admit, showProgress)
}

// readInput copies an archive from standard input to the writer to.
func (s *session) readInput(ctx context.Context, to io.Writer) error {
	if _, _, terminal := s.Terminal(s.cmd.InOrStdin()); terminal {
		return usagef("- stands for an archive on the standard input, and that is a terminal")
	}
	s.reporter.Doing("reading the standard input")
	var n int64
	_, err := s.read(ctx, func() (_ string, err error) {
		n, err = io.Copy(to, io.LimitReader(s.cmd.InOrStdin(), maxSpooled+1))
		return "", err
	})
	if err != nil {
		return err
	}

	if n == 0 || n > maxSpooled {
		return usagef("- stands for an archive on the standard input, and that is empty, or has more than 4 GiB")
	}
	return nil
}
