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

// A Setup is a Copier, and the files that it is tried on. Copier is required.
type Setup struct {
	Copier capabilities.Copier

	// Dir is an empty directory where the Copier may work, on a file system as the
	// programs are on; one of the test if "". It is asked for the file .server.upgrade
	// in it, as a rule of sudo may permit one alone.
	Dir string

	// Give gives a new file capabilities by other means than the Copier, in the form
	// that setcap reads, "" for none. If it is nil setcap does, which takes root.
	Give func(path, text string) error

	// Text returns what a file has, in the same form, "" if it has none;
	// capabilities.Text if nil.
	Text func(path string) (string, error)
}

// TestCopier tests that a Copier keeps its contract. It calls setup once for each
// clause.
//
// What no test can provoke from outside is up to the author of the Copier: that
// capabilities which did not arrive are noticed, although nothing has failed.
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

// setcap looks for the tool where the path of a user does not lead, too.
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

// A clause is one sentence of the contract, and a check that a Copier breaking
// only this one does not pass.
type clause struct {
	name     string
	contract string
	check    func(ctx context.Context, s Setup) error
}

const nextName = ".server.upgrade" // the file that takes the place of server

// createFile makes a program with these capabilities, "" for none.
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

// createPair makes two programs with these capabilities, "" for none.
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
