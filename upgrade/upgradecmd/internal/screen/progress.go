package screen

import (
	"io"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A Format is a way to show the progress of a command.
type Format int

// The formats.
const (
	Silent Format = iota
	JSON          // one object for each event
	Lines         // one line for each event, and at least one a minute
	Live          // the events that matter, above one line that is redrawn
)

// An Output is where a Reporter writes.
type Output struct {
	Format           Format
	Print            func(lines ...string)               // to stdout
	Emit             func(object any)                    // likewise, as JSON
	Err              io.Writer                           // has the live line
	OutView, ErrView func(ahead time.Duration) term.View // with the clock of the server that far ahead
}

// An event is something that has happened, in each format. A format omits it if its field is empty.
type event struct {
	object any
	lines  []string
	live   []string
}

const (
	// RedrawEvery is the interval at which the live line is redrawn.
	RedrawEvery = 100 * time.Millisecond

	// heartbeat is the longest time without a line in the format Lines.
	heartbeat = time.Minute
)

// A Reporter turns what a command does and learns into one stream of events, and shows that in one format. Its methods
// may be called by several goroutines. Those that make events are in progress_events.go.
type Reporter struct {
	out     Output
	stop    chan struct{}
	stopped sync.WaitGroup

	mu       sync.Mutex
	activity func(term.View) string // describes what the command is doing; nil if nothing
	drawn    string                 // the live line
	lastLine time.Time

	// These fields hold what is known, so that only changes become events.
	latest   api.Status
	ahead    time.Duration // of the server's clock
	waiting  *tracking.Waiting
	upload   upload
	started  bool            // the command has reported the start of its run
	reported map[string]bool // the keys of events that are shown only once
	advice   string          // the headline of the advice in effect
}

// NewReporter returns a Reporter that writes to out. The caller must close it.
func NewReporter(out Output) *Reporter {
	r := &Reporter{out: out, stop: make(chan struct{}), lastLine: time.Now(), reported: map[string]bool{}}
	if out.Format == Lines || out.Format == Live {
		r.stopped.Go(r.tickUntilClosed)
	}
	return r
}

// tickUntilClosed shows what changes only because time passes.
func (r *Reporter) tickUntilClosed() {
	interval := time.Second
	if r.out.Format == Live {
		interval = RedrawEvery
	}
	tick := time.NewTicker(interval)
	defer tick.Stop()

	for {
		select {
		case <-r.stop:
			return
		case <-tick.C:
		}

		r.mu.Lock()
		r.reportWait()
		if r.activity != nil && time.Since(r.lastLine) >= heartbeat {
			r.emit(event{lines: r.stamped("still " + r.activity(r.view()))})
		}
		r.redraw()
		r.mu.Unlock()
	}
}

// Close removes the live line.
func (r *Reporter) Close() {
	close(r.stop)
	r.stopped.Wait()
	r.Doing("")
}

// Doing sets the command's current activity; "" clears it.
func (r *Reporter) Doing(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.activity = nil
	if text != "" {
		r.activity = func(term.View) string { return text }
	}
	r.redraw()
}

// Aside calls write, which prints a message, while the live line is removed.
func (r *Reporter) Aside(write func()) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.draw("")
	write()
	r.redraw()
}

// emit shows e. The caller holds r.mu, as for all unexported methods.
func (r *Reporter) emit(e event) {
	switch {
	case r.out.Format == JSON && e.object != nil:
		r.out.Emit(e.object)
	case r.out.Format == Lines && len(e.lines) > 0:
		r.out.Print(e.lines...)
		r.lastLine = time.Now()
	case r.out.Format == Live && len(e.live) > 0:
		r.draw("")
		r.out.Print(e.live...)
		r.redraw()
	}
}

// redraw updates the live line.
func (r *Reporter) redraw() {
	if r.out.Format != Live || r.activity == nil {
		r.draw("")
		return
	}

	// Some terminals wrap as soon as the last column is used.
	v := r.out.ErrView(r.ahead)
	r.draw(term.Cut("  "+r.activity(v), v.Width-1))
}

// draw replaces the live line, and leaves the cursor at its start. Erasing from there also removes the rows into which
// a terminal has broken the line on becoming narrower. A broken terminal does not stop the command.
func (r *Reporter) draw(line string) {
	if line != r.drawn {
		r.drawn = line
		_, _ = io.WriteString(r.out.Err, "\r\x1b[J"+line+"\r")
	}
}

// view returns the rendering settings for permanent lines.
func (r *Reporter) view() term.View { return r.out.OutView(r.ahead) }

// stamped returns text as a line that begins with the server's time.
func (r *Reporter) stamped(text string) []string {
	return []string{term.Stamp(time.Now().Add(r.ahead)) + " " + text}
}

// isFirst reports whether this is the first call with key.
func (r *Reporter) isFirst(key string) bool {
	first := !r.reported[key]
	r.reported[key] = true
	return first
}
