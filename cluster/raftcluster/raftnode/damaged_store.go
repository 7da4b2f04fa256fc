package raftnode

import (
	"errors"
	"fmt"
	"runtime/debug"
)

// ErrDamaged is wrapped by the error of [Open] if the raft data in [Config.Dir] are unreadable: overwritten, truncated,
// or in an unknown format. Open neither repairs nor removes them. The member can get the data from the others by
// joining the cluster again.
var ErrDamaged = errors.New("the data are damaged")

// damaged returns the error for raft files that cannot be read: it wraps cause in ErrDamaged, with instructions for
// rebuilding the member from the others.
func (n *Node) damaged(cause error) error {
	return fmt.Errorf("%w: %w; the other members have them: Remove %s at another member, move %s away, start it again with an empty Bootstrap and the others in Trust, and have another member Join it",
		ErrDamaged, cause, n.c.ID, n.c.Dir)
}

// recoverDamage calls open, and converts a panic or memory fault into an ErrDamaged error. The store maps its files
// into memory without validating them, so corrupt files can cause either.
func (n *Node) recoverDamage(open func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = n.damaged(fmt.Errorf("read %s: %v", n.c.Dir, p))
		}
	}()
	return open()
}
