//go:build !linux

package putback

import (
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// A process is a stub, since this system cannot find processes by their binary.
type process struct {
	pid  int
	args []string
}

func find(path string, _ binfile.Stamp, _ *journal.Guard, _ ...*process) (*process, error) {
	p := binfile.Program{Path: path}
	return nil, fmt.Errorf("the server cannot be found on this system: stop it, move %s to %s, and start it: %w", p.PreviousPath(), path, errors.ErrUnsupported)
}

func (p *process) starter(journal.Journal) (Starter, string, int) { return Operator, "", 0 }
func (p *process) close()                                         {}
func (p *process) stop() error                                    { return errors.ErrUnsupported }
func (p *process) ended() bool                                    { return true }
func (p *process) listens() bool                                  { return false }
func (p *process) resume()                                        {}
func (p *process) kill() error                                    { return errors.ErrUnsupported }

func (p *process) startAgain(string, []string) (int, error) { return 0, errors.ErrUnsupported }

func switchUser(*process, string) error { return nil }

func servingPID(string, *journal.Guard, int) int { return 0 }

func thaw(int) {}
