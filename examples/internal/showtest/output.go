package showtest

import (
	"bytes"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
)

// Patience is the time limit of each wait in a test. Even on a busy machine, only a hang reaches it.
const Patience = servertest.DefaultTimeout

// An Output collects the output of a command, and can be read while the command runs.
type Output struct {
	t    testing.TB
	mu   sync.Mutex
	buf  bytes.Buffer
	more chan struct{}
}

// NewOutput returns an empty Output.
func NewOutput(t testing.TB) *Output { return &Output{t: t, more: make(chan struct{}, 1)} }

// Write implements io.Writer.
func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	defer func() {
		select {
		case o.more <- struct{}{}:
		default:
		}
	}()
	return o.buf.Write(p)
}

// Text returns the output so far.
func (o *Output) Text() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.String()
}

// Await waits until the output contains text. Only one goroutine may wait at a time.
func (o *Output) Await(text string) {
	o.t.Helper()
	limit := time.After(Patience)
	for !strings.Contains(o.Text(), text) {
		select {
		case <-o.more:
		case <-limit:
			o.t.Fatalf("%q never comes; there is:\n%s", text, o.Text())
		}
	}
}
