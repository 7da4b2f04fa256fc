package httpapi

import (
	"fmt"
	"io"
	"os"
	"time"
)

// A pump adds deadlines to a reader that does not support them. A goroutine does the reading, into a private buffer,
// because its read may outlast the deadline and block until the connection closes.
type pump struct {
	ask  chan struct{}
	got  chan piece // buffered, so that the goroutine never blocks on sending
	quit chan struct{}
	rest []byte
	err  error
}

type piece struct {
	data []byte
	err  error
}

// newPump starts a goroutine that reads from r on demand, so that callers can time out. Closing quit stops it.
func newPump(r io.Reader) *pump {
	p := &pump{ask: make(chan struct{}), got: make(chan piece, 1), quit: make(chan struct{})}
	go func() {
		buf := make([]byte, 32<<10)
		for {
			select {
			case <-p.ask:
				p.got <- readPiece(r, buf)
			case <-p.quit:
				return
			}
		}
	}()
	return p
}

// read is like io.Reader's Read, but fails at the deadline or when aborted is closed. It must not be called again after
// an error.
func (p *pump) read(into []byte, deadline time.Time, aborted <-chan struct{}) (int, error) {
	// Ask the goroutine for more only when its last data is used up.
	if len(p.rest) == 0 && p.err == nil {
		timer := time.NewTimer(time.Until(deadline))
		defer timer.Stop()
		p.ask <- struct{}{}
		select {
		case got := <-p.got:
			p.rest = got.data
			p.err = got.err
		case <-timer.C:
			return 0, os.ErrDeadlineExceeded
		case <-aborted:
			return 0, os.ErrDeadlineExceeded
		}
	}

	n := copy(into, p.rest)
	p.rest = p.rest[n:]
	if len(p.rest) > 0 {
		return n, nil // an error is reported only after all data
	}
	return n, p.err
}

// readPiece reads once from r, and converts a panic into an error. r may come from a middleware, and net/http recovers
// panics only in the handler's goroutine.
func readPiece(r io.Reader, buf []byte) (got piece) {
	defer func() {
		if v := recover(); v != nil {
			got = piece{err: fmt.Errorf("httpapi: read the body: panic: %v", v)}
		}
	}()
	n, err := r.Read(buf)
	return piece{buf[:n], err}
}
