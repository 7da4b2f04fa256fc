package screen

import (
	"cmp"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// RedrawEvery is the interval at which the live display is redrawn.
const RedrawEvery = 100 * time.Millisecond

// regionMargin is how many lines of the terminal the live display leaves free.
const regionMargin = 2

// barAfter is how long an upload takes before its bar appears.
const barAfter = 500 * time.Millisecond

// A ttyReporter prints permanent lines to stdout, and redraws a live region on stderr.
type ttyReporter struct {
	print func(lines ...string) // to stdout
	err   io.Writer
	view  func(server time.Duration) term.View // for the region, given the offset of the server's clock
	outv  func(server time.Duration) term.View // the same for permanent lines

	mu           sync.Mutex
	region       term.Region
	live         func(term.View) []string
	ahead        time.Duration // offset of the server's clock
	latest       api.Status
	meter        meter
	upload       upload
	held         map[string]tracking.Line // suppressed restart lines by member, printed if it then fails
	last         time.Time                // time of the last transcript line printed
	kept         []string                 // lines that keepWhole has printed
	skewReported bool                     // the clock difference has been printed

	silence time.Time // start of the outage for which the put-back command was shown

	stop    chan struct{}
	stopped sync.WaitGroup
}

// NewTTYReporter returns the Reporter for --progress=tty. The caller must close it.
func NewTTYReporter(s Output) Reporter {
	r := &ttyReporter{
		print: s.Print,
		err:   s.Err,
		view:  s.ErrView,
		outv:  s.OutView,
		held:  map[string]tracking.Line{},
		stop:  make(chan struct{}),
	}

	resized, unsubscribe := s.Resized()
	r.stopped.Go(func() {
		defer unsubscribe()
		r.redrawUntilClosed(resized)
	})
	return r
}

// redrawUntilClosed redraws the live region periodically, and whenever the terminal is resized.
func (r *ttyReporter) redrawUntilClosed(resized <-chan os.Signal) {
	tick := time.NewTicker(RedrawEvery)
	defer tick.Stop()

	for {
		select {
		case <-r.stop:
			return
		case <-tick.C:
		case <-resized:
		}

		r.mu.Lock()
		r.keepWhole()
		r.redraw()
		r.mu.Unlock()
	}
}

func (r *ttyReporter) Close() {
	close(r.stop)
	r.stopped.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.live = nil
	r.redraw()
}

// redraw updates the live region. It ignores write errors, because a broken terminal should not stop the command.
func (r *ttyReporter) redraw() {
	v := r.view(r.ahead)
	var lines []string
	if r.live != nil {
		lines = r.live(v)
	}
	height := 0
	if v.Height > regionMargin {
		height = v.Height - regionMargin
	}
	if out := r.region.Draw(lines, v.Width, height); out != "" {
		_, _ = io.WriteString(r.err, out)
	}
}

// printAbove clears the region, writes permanent lines, and redraws the region.
func (r *ttyReporter) printAbove(lines ...string) {
	r.above(func() { r.print(lines...) })
}

// above clears the live region, calls write, and redraws the region below the new output.
func (r *ttyReporter) above(write func()) {
	if out := r.region.Clear(r.view(0).Width); out != "" {
		_, _ = io.WriteString(r.err, out)
	}
	write()
	r.redraw()
}

// Aside calls write, which prints a message, with the live progress display cleared so that the two do not mix.
func (r *ttyReporter) Aside(write func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.above(write)
}

// show makes live the function that renders the live region, and redraws it.
func (r *ttyReporter) show(live func(term.View) []string) {
	r.live = live
	r.redraw()
}

// Doing shows text as the current activity in the live display; "" clears the display.
func (r *ttyReporter) Doing(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if text == "" {
		r.show(nil)
		return
	}
	r.show(func(v term.View) []string { return []string{"  " + text} })
}

// Done clears the live display, and prints a completed step of the command as a permanent line.
func (r *ttyReporter) Done(s Step) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.live = nil
	if s.LogOnly {
		r.redraw()
		return
	}

	v := r.outv(r.ahead)
	r.printAbove(term.Wrap(v.Step(s.Word, ""), "            ", s.Text, v.Width)...)
}

// Sending updates the progress bar of an upload to the server to.
func (r *ttyReporter) Sending(sent, total int64, to string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.meter.add(time.Now(), sent)
	first := r.upload.to == ""
	r.upload = upload{sent, total, to}
	if first { // afterwards the next tick draws it
		r.show(func(v term.View) []string { return uploadLines(v, &r.meter, time.Now(), r.upload) })
	}
}

// An upload holds the progress of an upload.
type upload struct {
	sent, total int64
	to          string
}

// uploadLines renders the progress of an upload or, once all is sent, the wait for the server's verification.
func uploadLines(v term.View, m *meter, now time.Time, up upload) []string {
	switch {
	case now.Sub(m.began) < barAfter:
		return []string{"  upload    to " + up.to}
	case up.sent >= up.total:
		return []string{"  staging   " + up.to + " checks and unpacks it, " + term.SpanText(now.Sub(m.now.at))}
	}
	line := "  upload    " + term.Bar(up.sent, up.total) + "  " + term.SizeOf(up.sent, up.total)
	if rate := m.rate(now); rate > 0 {
		left := time.Duration(float64(up.total-up.sent) / rate * float64(time.Second))
		line += "  " + term.SizeText(int64(rate)) + "/s  " + term.SpanText(max(left, time.Second)) + " left"
	}
	return []string{line}
}

// Status shows the upgrade's progress in the live display, or clears that if the upgrade has ended. heard is the local
// time at which s arrived, from which a skew of the server's clock is detected and reported once.
func (r *ttyReporter) Status(s api.Status, heard time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ahead = Skew(s.ObservedAt, heard)
	r.latest = s
	if r.ahead != 0 && !r.skewReported {
		r.skewReported = true
		r.printAbove(note(r.outv(r.ahead), "clock", skewText(s.ObservedBy, r.ahead))...)
	}
	if situation.Ended(&s) {
		r.show(nil)
		return
	}
	r.show(func(v term.View) []string { return WatchLines(v, &s) })
}

// WatchLines renders the live display of a run in progress, fitted to the terminal.
func WatchLines(v term.View, s *api.Status) []string {
	head := []string{""}
	if v.Brief {
		head = append(head, term.Flow(headline(v, s), v.Width)...)
	} else {
		head = append(head, term.Cut(headline(v, s), v.Width))
	}

	sit := situation.Of(s, v.Now)
	tail := slices.Concat(
		FindingLines(v, sit), canaryLines(v, s), cancelLines(v, s), waitingLines(v, *s), pausedLines(v, s),
		watchSteps(v, *s, sit), watchFooter(v, s, sit))

	if v.Brief {
		const forOutageNotice = 2 // lines that stay free, in case the server stops responding
		return briefScreen(v, s, head, tail, cmp.Or(v.Height, 24)-regionMargin-forOutageNotice)
	}

	lines := slices.Concat(head, wavesLines(v, s), countLines(v, s))
	limit := 0 // none, if the height is unknown
	if v.Height > 0 {
		// The members get the remaining lines, but at least three. One line stays free, which an outage notice can use.
		limit = max(v.Height-regionMargin-len(lines)-len(tail)-1, 3)
	}
	return slices.Concat(lines, memberLines(v, s, limit), tail)
}

// watchFooter returns the last lines of the live display: what Ctrl-C does, and how to stop or resume the run.
func watchFooter(v term.View, s *api.Status, sit situation.Situation) []string {
	stop := stopText(v, s)
	hangs := s.Paused == nil && len(rescueSteps(s, sit)) > 0 // neither pause nor cancel ends a hang
	if stop == "" || hangs || situation.PendingRollback(s) != nil {
		return []string{"Ctrl-C only stops watching."}
	}

	leave := "Ctrl-C leaves the " + situation.Kind(s.Run) + " running."
	if both := leave + "   " + stop; !isCut(v, both) {
		return []string{both}
	}
	if isCut(v, stop) {
		return []string{leave} // half a command is of no use
	}
	return []string{leave, stop}
}

// isCut reports whether line is too wide for the terminal's live progress display, which truncates rather than wraps.
func isCut(v term.View, line string) bool { return v.Width > 0 && term.Width(line) >= v.Width }

// anyCut reports whether the live progress display would truncate one of lines.
func anyCut(v term.View, lines []string) bool {
	return slices.ContainsFunc(lines, func(line string) bool { return isCut(v, line) })
}

// keepWhole prints each suggested recovery command once as a permanent line, if the live progress display would
// truncate any of them. The operator can then copy them in full.
func (r *ttyReporter) keepWhole() {
	v := r.view(r.ahead)
	if v.Brief { // a line for each member would flood the screen
		return
	}

	lines := rescueLines(v, &r.latest)
	if r.live == nil || !anyCut(v, lines) {
		return
	}

	for _, line := range lines {
		if !slices.Contains(r.kept, line) {
			r.kept = append(r.kept, line)
			r.above(func() { _, _ = io.WriteString(r.err, line+"\n") })
		}
	}
}

// stopText returns the live display's hint on how to stop an upgrade with the least disruption, or how to resume a
// paused one. It returns "" during a cancellation, or if canary analysis has paused the upgrade, which has its own
// advice.
func stopText(v term.View, s *api.Status) string {
	switch {
	case situation.Cancelling(s), situation.Held(s):
		return ""
	case s.Paused != nil:
		return "Resume: " + v.Hint("resume")
	case !situation.Single(s):
		return "Pause: " + v.Hint("pause")
	}
	return "Cancel: " + v.Hint("cancel")
}

// Line prints a transcript line, unless the live region already shows its content.
func (r *ttyReporter) Line(l tracking.Line) {
	r.mu.Lock()
	defer r.mu.Unlock()

	// A routine line is not printed. A member's restart line is held back, in case that member then fails.
	if routine(l.Type) {
		if l.Type == "member.restarting" {
			r.held[l.Member] = l
		}
		return
	}

	v := r.outv(r.ahead)
	lines := r.takeRestartLineBefore(v, l)
	r.last = l.At
	r.printAbove(append(lines, transcriptLines(v, l)...)...)
}

// takeRestartLineBefore removes and formats the restart line that was held back for the member of l, if l is a failure.
// It returns nil for a restart line older than the last line printed, which would be out of order. The caller holds
// r.mu.
func (r *ttyReporter) takeRestartLineBefore(v term.View, l tracking.Line) []string {
	restart, held := r.held[l.Member]
	if !held || !isFailure(l) || restart.At.Before(r.last) {
		return nil
	}
	delete(r.held, l.Member)
	return transcriptLines(v, restart)
}

// transcriptLines formats a transcript line, in red if it reports a failure.
func transcriptLines(v term.View, l tracking.Line) []string {
	lines := lineText(v, "", l)
	if isFailure(l) {
		for i, line := range lines {
			lines[i] = v.Red(line)
		}
	}
	return lines
}

// isFailure reports whether a line describes a failure.
func isFailure(l tracking.Line) bool {
	switch l.Type {
	case "member.failed", "member.exited", "member.put-back", "member.tolerated", "member.deferred", "canary.alarm":
		return true
	}
	return false
}

// Lost shows that no server responds, and is called again for each retry. During a planned restart, the last status
// stays on screen with a notice. If the restart is overdue, Lost prints once per outage how to roll back locally.
func (r *ttyReporter) Lost(o Outage) {
	r.mu.Lock()
	defer r.mu.Unlock()

	v := r.outv(r.ahead)
	r.adviseOncePerOutage(v, o)

	if !o.Planned || o.NoDatabase {
		r.show(func(v term.View) []string { return outageLines(v, o) })
		return
	}

	// Keep showing the last status, with the notice above its last line.
	status := r.latest
	r.show(func(v term.View) []string {
		lines := WatchLines(v, &status)
		last := len(lines) - 1
		return slices.Concat(lines[:last], absentLines(v, &status, time.Since(o.Since)), lines[last:])
	})
}

// adviseOncePerOutage prints how to roll back locally if a restart is overdue, unless the outage o has already got that
// advice. The caller holds r.mu.
func (r *ttyReporter) adviseOncePerOutage(v term.View, o Outage) {
	advice := hangAdvice(v, &r.latest, o)
	if advice != nil && r.silence != o.Since {
		r.silence = o.Since     // identifies the outage
		r.printAbove(advice...) // the live region would cut the command to the width of the terminal
	}
}

// Found prints that the connection to a server is restored after the outage o.
func (r *ttyReporter) Found(o Outage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if text := foundText(o); text != "" {
		r.printAbove(note(r.outv(r.ahead), "watching", text)...)
	}
}

// note formats a message of this command, labelled word, to align with the lines of the server's event log. It has no
// timestamp, because earlier lines may still arrive after it.
func note(v term.View, word, text string) []string {
	return lineText(v, "", tracking.Line{Type: word, Text: text})
}
