package putback

import (
	"context"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// whileFrozen calls change while the server is suspended by SIGSTOP and no other can start, and then kills the server.
// If change fails, the server resumes instead, unless a restore of its data has already begun (p.moved).
func (p *Plan) whileFrozen(ctx context.Context, change func() error) error {
	unlock, err := sysinfo.LockStarts(binfile.Program{Path: p.Program})
	switch {
	case err == nil:
		defer unlock()
	case durable.IsNoSpace(err):
		// Continue without the lock, because a put-back has to work on a full disk.
	default:
		return err
	}

	// Freezing keeps the journal to a single writer.
	err = p.freezeAll(ctx)
	if err == nil {
		err = change()
	}

	// Regain root for the rest, because /proc may deny the server's own user access to the server.
	defer p.asRoot()()

	if err != nil && !p.moved { // the failure has left the data untouched, so the server can continue
		for _, server := range p.frozen {
			server.resume()
		}
		return err
	}

	// The call of change has succeeded, or has failed after it began to replace the server's data.
	return p.killFrozenServers(ctx, err)
}

// killFrozenServers kills all servers, and returns err joined with any new errors. It does not ask them to stop,
// because a requested stop would not be followed by a restart, and a hung server would ignore the request.
func (p *Plan) killFrozenServers(ctx context.Context, err error) error {
	err = errors.Join(err, p.freeze(ctx)) // adds to p.frozen any servers that a supervisor has started meanwhile
	for _, server := range p.frozen {
		err = errors.Join(err, server.kill(ctx))
	}
	return err
}

// freezeAll is like freeze, but returns ErrUnseen if a server that this user cannot find has started since Look.
func (p *Plan) freezeAll(ctx context.Context) error {
	lockedBefore := p.inPlace() && sysinfo.Locked(p.Program)
	if err := p.freeze(ctx); err != nil {
		return err
	}

	// Ask for the lock twice, since a crash loop may start or end a server meanwhile.
	if len(p.frozen) == 0 && lockedBefore && sysinfo.Locked(p.Program) {
		return ErrUnseen
	}
	return nil
}

// freeze sends SIGSTOP to every server that runs the binary to be removed, so that none writes the journal during the
// rollback. In a crash loop, these may differ from the process that Look found.
func (p *Plan) freeze(ctx context.Context) (err error) {
	defer p.asRoot()()

	finished := until(ctx, 2*stopTime, func() bool {
		var found bool
		found, err = p.freezeNext(ctx)
		return !found || err != nil
	})
	if !finished {
		return fmt.Errorf("new processes of %s keep starting; stop their supervisor, and repeat the command", p.Program)
	}
	return err
}

// freezeNext freezes one more server, beginning with the one that Look found. It reports whether there was one.
func (p *Plan) freezeNext(ctx context.Context) (found bool, err error) {
	next := p.server
	if next == nil || len(p.frozen) > 0 {
		next, err = find(p.Program, p.file, p.guard, p.frozen...)
		if next == nil {
			return false, err
		}
	}

	p.frozen = append(p.frozen, next)
	return true, next.stop(ctx)
}
