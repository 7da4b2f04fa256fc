package raftcluster

import (
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/tracking"
)

// wireVersion is the first byte of every request and reply of a Call. A request continues with a kind byte and its
// argument, and a reply with a status byte and the result or error text. Old and new binaries call each other during an
// upgrade: an unknown request gets statusNewer, which the caller sees as tracking.ErrFormat.
const wireVersion = 1

// Kinds of request.
const (
	askPing  = 1 // wait until the log has the given index, and return the member's ID
	askIndex = 2 // return the index that a state machine must reach to be up to date
	askLoad  = 3 // load the given key
	askSwap  = 4 // propose the given command
)

// Statuses of a reply.
const (
	statusOK       = 0
	statusRetry    = 1 // retry later, or on another member
	statusConflict = 2
	statusNewer    = 3
	statusRefused  = 4
)

// errRefused marks permanent errors, which are not worth a retry.
var errRefused = errors.New("refused")

// statusErrors maps reply statuses to the errors that callers can distinguish.
func statusErrors() map[byte]error {
	return map[byte]error{statusRetry: errAgain, statusConflict: tracking.ErrConflict, statusNewer: tracking.ErrFormat}
}

// encodeReply encodes the result of another member's request or, if err is set, its text and a status for its kind.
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

// decodeReply returns the result in another member's reply, or the error that it reports, in a form that errors.Is can
// match.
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

// A remoteError is an error from another member. It has that member's text, and wraps the error for the reply's status.
type remoteError struct {
	text string
	kind error
}

func (e remoteError) Error() string { return e.text }
func (e remoteError) Unwrap() error { return e.kind }
