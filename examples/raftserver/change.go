package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/leaderlast/leaderlast/examples/internal/web"
)

const (
	opPut    = 'p'
	opDelete = 'd'
)

// A change is one entry of the log: the operation, the key with its length, and
// the value.
type change struct {
	op         byte
	key, value string
}

func (c change) encode() []byte {
	b := make([]byte, 0, 1+binary.MaxVarintLen64+len(c.key)+len(c.value))
	b = append(b, c.op)
	b = appendText(b, c.key)
	return append(b, c.value...)
}

func isOperation(b byte) bool { return b == opPut || b == opDelete }

// parseChange decodes an entry of the log.
func parseChange(entry []byte) (c change, err error) {
	if len(entry) == 0 || !isOperation(entry[0]) {
		return c, fmt.Errorf("an entry of %d bytes is no change of a key", len(entry))
	}
	c.op = entry[0]

	rest := bufio.NewReader(bytes.NewReader(entry[1:]))
	c.key, err = readText(rest)
	if err != nil {
		return c, fmt.Errorf("an entry ends within its key: %w", err)
	}

	value, err := io.ReadAll(rest)
	c.value = string(value)
	return c, err
}

// appendText appends s with a length prefix.
func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// readText reads a string that appendText has written.
func readText(r *bufio.Reader) (string, error) {
	n, err := binary.ReadUvarint(r)
	if err != nil {
		return "", err
	}
	if n > web.MaxValue {
		return "", errors.New("a text is longer than any may be")
	}

	b := make([]byte, n)
	_, err = io.ReadFull(r, b)
	return string(b), err
}
