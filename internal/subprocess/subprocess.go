// Package subprocess helps to run external commands: it kills a command with its descendants, and captures the end of
// its output. It imports no other package of this module.
package subprocess

import (
	"bytes"
	"errors"
	"os/exec"
	"strings"
)

// OutputSeparator separates an error message from the quoted last output of the process that failed.
const OutputSeparator = "; last words "

// Failed reports whether err, a result of exec.Cmd.Wait, means that the command has failed. A command has not failed
// if it exits with status 0 and its output stays open past WaitDelay, because of a child or a busy machine.
func Failed(err error) bool { return err != nil && !errors.Is(err, exec.ErrWaitDelay) }

// A Tail keeps the last bytes written to it.
type Tail struct {
	Max int // bytes

	b []byte
}

// Write appends p and discards all but the last Max bytes. It never fails.
func (t *Tail) Write(p []byte) (int, error) {
	t.b = append(t.b, p...)
	if over := len(t.b) - t.Max; over > 0 {
		t.b = append(t.b[:0], t.b[over:]...)
	}
	return len(p), nil
}

// String returns the retained bytes unchanged.
func (t *Tail) String() string { return string(t.b) }

// Line returns the retained bytes as a single line of valid UTF-8.
func (t *Tail) Line() string {
	return strings.Join(strings.Fields(string(bytes.ToValidUTF8(t.b, nil))), " ")
}
