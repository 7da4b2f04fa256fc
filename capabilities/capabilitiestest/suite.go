package capabilitiestest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/capabilities"
)

// A Setup gives [TestCopier] the implementation to test and the environment to test it in. Only Copier is required.
type Setup struct {
	// Copier is the implementation under test.
	Copier capabilities.Copier

	// Dir is an empty directory for the test files, on the same kind of file system as the real binaries. If "", a
	// temporary directory is used. The destination of the copies is named .server.upgrade, because a sudoers rule may
	// permit only one path.
	Dir string

	// Give sets the capabilities of a new test file without using the Copier. The text is in setcap's format, or "" for
	// none. If Give is nil, setcap is run, which requires root.
	Give func(path, text string) error

	// Text returns the capabilities of a file in setcap's format, or "" if it has none. If nil, [capabilities.Text] is
	// used.
	Text func(path string) (string, error)
}

// TestCopier tests that an implementation meets the contract of [capabilities.Copier]. It calls setup once for each
// subtest.
//
// One rule cannot be tested from outside, and is left to the implementer: Copy must detect missing capabilities even if
// writing them reported success.
func TestCopier(t *testing.T, setup func(t *testing.T) Setup) {
	for _, c := range clauses {
		t.Run(c.name, func(t *testing.T) {
			s := setup(t)
			if s.Dir == "" {
				s.Dir = t.TempDir()
			}
			if err := c.check(t.Context(), s.withDefaults()); err != nil {
				t.Errorf("%v\nthe contract says: %s", err, c.contract)
			}
		})
	}
}

func (s Setup) withDefaults() Setup {
	if s.Give == nil {
		s.Give = setcap
	}
	if s.Text == nil {
		s.Text = capabilities.Text
	}
	return s
}

// setcap runs setcap(8) to give path the capabilities in text. It falls back to /usr/sbin, which a user's PATH may
// lack.
func setcap(path, text string) error {
	if text == "" {
		return nil // a new file has none
	}
	tool, err := exec.LookPath("setcap")
	if err != nil {
		tool = "/usr/sbin/setcap"
	}
	if out, err := exec.Command(tool, text, path).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s %s: %w: %s", tool, text, path, err, out)
	}
	return nil
}

// A clause is one rule of the Copier contract, with a check that detects its violation.
type clause struct {
	name     string
	contract string
	check    func(ctx context.Context, s Setup) error
}

const nextName = ".server.upgrade" // the new binary that replaces "server"

// createFile creates an executable in s.Dir with the capabilities in text ("" for none), and returns its path.
func (s Setup) createFile(name, text string) (string, error) {
	path := filepath.Join(s.Dir, name)
	if err := os.WriteFile(path, []byte("the program "+name), 0o755); err != nil {
		return "", err
	}
	if err := s.Give(path, text); err != nil {
		return "", fmt.Errorf("the suite needs a file with capabilities: %w", err)
	}
	return path, nil
}

// createPair creates the destination and source files of a copy, with the given capabilities ("" for none).
func (s Setup) createPair(dstText, srcText string) (dst, src string, err error) {
	if src, err = s.createFile("server", srcText); err == nil {
		dst, err = s.createFile(nextName, dstText)
	}
	return dst, src, err
}

// wantCapabilities returns an error unless the file has exactly these capabilities.
func (s Setup) wantCapabilities(path, want string) error {
	got, err := s.Text(path)
	if err == nil && got != want {
		err = fmt.Errorf("%s has the capabilities %q, want %q", filepath.Base(path), got, want)
	}
	return err
}
