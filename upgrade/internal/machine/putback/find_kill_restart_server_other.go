//go:build !linux

package putback

import (
	"context"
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

// find returns an error that explains a manual rollback, because the server's process can be found only on Linux.
func find(path string, _ binfile.Stamp, _ *journal.Guard, _ ...*process) (*process, error) {
	p := binfile.Program{Path: path}
	return nil, fmt.Errorf("the server cannot be found on this system: stop it, move %s to %s, and start it: %w", p.PreviousPath(), path, errors.ErrUnsupported)
}

// starter reports that the operator must start the restored binary, because alternatives are detected only on Linux.
func (p *process) starter(journal.Journal) (Starter, string, int) { return Operator, "", 0 }

// close does nothing, because handles to the server's process are opened only on Linux.
func (p *process) close() {}

// stop always fails, because freezing the server's process for a local rollback is implemented only on Linux.
func (p *process) stop(context.Context) error { return errors.ErrUnsupported }

// ended always reports that the server's process has exited, because it can be monitored only on Linux.
func (p *process) ended() bool { return true }

// listens returns false, because the listening sockets of another process are inspected only on Linux.
func (p *process) listens() bool { return false }

// resume does nothing, because freezing and resuming the server's process is implemented only on Linux.
func (p *process) resume() {}

// kill always fails, because killing the server's process for a local rollback is implemented only on Linux.
func (p *process) kill(context.Context) error { return errors.ErrUnsupported }

// startAgain always fails, because starting a binary with the killed server's environment is implemented only on Linux.
func (p *process) startAgain(context.Context, string, []string) (int, error) {
	return 0, errors.ErrUnsupported
}

// switchUser does nothing, because switching from root to the server's user is implemented only on Linux.
func switchUser(*process, string) error { return nil }

// These do nothing, because only Linux's /proc is searched for servers.
func seesAll() bool                            { return false }
func (*Plan) asRoot() (undo func())            { return func() {} }
func deniedServer(string, *journal.Guard) bool { return false }

// servingPID returns 0 for "none", because the server process that runs a given binary can be found only on Linux.
func servingPID(string, *journal.Guard, int) int { return 0 }

// thaw does nothing. On Linux it resumes a suspended process that has to take over from the killed server.
func thaw(int) {}
