package raftcluster

import (
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/tracking"
)

// What one member asks another through Call is wireVersion, one byte that says
// what, and what belongs to it; the answer is wireVersion, one byte that says
// how it went, and the result, or the text of an error. Old and new programs
// ask each other in the middle of an upgrade: a request that a program does not
// know is answered as newer, and whoever asked sees tracking.ErrFormat.
const wireVersion = 1

// What is asked.
const (
	askPing  = 1 // are you there, and does your log reach this index? answered with the ID
	askIndex = 2 // up to where must a state machine come?
	askLoad  = 3 // a key
	askSwap  = 4 // a command
)

// How it went.
const (
	statusOK       = 0
	statusRetry    = 1 // not now, or not here
	statusConflict = 2
	statusNewer    = 3
	statusRefused  = 4
)

// errRefused is the kind of everything that is no use trying again.
var errRefused = errors.New("refused")

// statusErrors pairs the errors that are told apart with how they are statusErrors.
func statusErrors() map[byte]error {
	return map[byte]error{statusRetry: errAgain, statusConflict: tracking.ErrConflict, statusNewer: tracking.ErrFormat}
}

func encodeReply(result []byte, err error) []byte {
	if err == nil {
		return append([]byte{wireVersion, statusOK}, result...)
	}
	status := byte(statusRefused)
	for b, kind := range statusErrors() {
		if errors.Is(err, kind) {
			status = b
		}
	}
	return append([]byte{wireVersion, status}, err.Error()...)
}

func decodeReply(reply []byte) ([]byte, error) {
	if len(reply) < 2 {
		return nil, fmt.Errorf("a reply of %d bytes: %w", len(reply), errAgain)
	}
	if reply[0] != wireVersion {
		return nil, fmt.Errorf("a reply in format %d: %w", reply[0], tracking.ErrFormat)
	}
	if reply[1] == statusOK {
		return reply[2:], nil
	}
	kind, found := statusErrors()[reply[1]]
	if !found {
		kind = errRefused
	}
	return nil, remoteError{string(reply[2:]), kind}
}

// A remoteError is an error of another member, in its words.
type remoteError struct {
	text string
	kind error
}

func (e remoteError) Error() string { return e.text }
func (e remoteError) Unwrap() error { return e.kind }
