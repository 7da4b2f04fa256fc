// Package subprocess is what starting a command of somebody else takes: an end for all
// that it starts, and its last words. It imports nothing of ours.
package subprocess

import (
	"bytes"
	"errors"
	"os/exec"
	"strings"
)

// LastWords stands between an error and the quoted output of the program that it is about.
const LastWords = "; last words "

// Failed reports whether err, a result of exec.Cmd.Wait, means that the command has failed. A command has not failed
// if it exits with status 0 and its output stays open past WaitDelay, because of a child or a busy machine.
func Failed(err error) bool { return err != nil && !errors.Is(err, exec.ErrWaitDelay) }

// A Tail keeps the last bytes written to it.
type Tail struct {
	Max int // bytes

	b []byte
}

// Write never fails.
func (t *Tail) Write(p []byte) (int, error) {
	t.b = append(t.b, p...)
	if over := len(t.b) - t.Max; over > 0 {
		t.b = append(t.b[:0], t.b[over:]...)
	}
	return len(p), nil
}

// String returns the bytes as they were written.
func (t *Tail) String() string { return string(t.b) }

// Line returns them as one line of valid text.
func (t *Tail) Line() string {
	return strings.Join(strings.Fields(string(bytes.ToValidUTF8(t.b, nil))), " ")
}
