package raftcluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/tracking"
)

// A command is one compare-and-swap as a raft log entry. It is encoded as magic, commandVersion, the operation, the ID,
// the expected revision, the length of the key, the key and the value.
type command struct {
	id    commandID
	old   uint64 // expected revision; 0 for a new key
	key   string
	value []byte
}

// A commandID identifies a swap across repeated proposals. It consists of the ID of the Store and a sequence number.
type commandID [24]byte

const (
	magic          = "LLr"
	commandVersion = 1
	commandSwap    = 1
)

// errNotCommand is returned, wrapped, for data that are not an encoded command.
var errNotCommand = errors.New("not a command of this package")

// encode serializes the compare-and-swap c for the raft log. decodeCommand is its inverse.
func (c command) encode() []byte {
	b := make([]byte, 0, len(magic)+2+len(c.id)+2*binary.MaxVarintLen64+len(c.key)+len(c.value))
	b = append(b, magic...)
	b = append(b, commandVersion, commandSwap)
	b = append(b, c.id[:]...)
	b = binary.AppendUvarint(b, c.old)
	b = binary.AppendUvarint(b, uint64(len(c.key)))
	b = append(b, c.key...)
	return append(b, c.value...)
}

// decodeCommand decodes a compare-and-swap command: a header, an ID, the expected revision, the key and the value. The
// value aliases data. The error wraps tracking.ErrFormat for a command of a newer library version.
func decodeCommand(data []byte) (command, error) {
	var c command
	rest, ours := bytes.CutPrefix(data, []byte(magic))
	if !ours || len(rest) < 2 {
		return c, fmt.Errorf("%d bytes: %w", len(data), errNotCommand)
	}
	if rest[0] != commandVersion || rest[1] != commandSwap {
		return c, fmt.Errorf("command %d in format %d: %w", rest[1], rest[0], tracking.ErrFormat)
	}

	// The ID needs no length check. A truncated one leaves rest empty, so reading the next field fails.
	idLen := copy(c.id[:], rest[2:])
	rest = rest[2+idLen:]

	old, n := binary.Uvarint(rest)
	if n <= 0 {
		return c, fmt.Errorf("%d bytes, cut short: %w", len(data), errNotCommand)
	}
	c.old = old
	rest = rest[n:]

	keyLen, n := binary.Uvarint(rest)
	if n <= 0 {
		return c, fmt.Errorf("%d bytes, cut short: %w", len(data), errNotCommand)
	}
	rest = rest[n:]
	if keyLen > uint64(len(rest)) {
		return c, fmt.Errorf("a key of %d bytes in %d: %w", keyLen, len(data), errNotCommand)
	}
	c.key = string(rest[:keyLen])
	c.value = rest[keyLen:]
	return c, nil
}
