package restart

import (
	"context"
	"net/http"
	"slices"

	"github.com/leaderlast/leaderlast/internal/socketcontrol"
)

// abortSilentReads aborts the slow requests at the end of the engine's drain with the context ctx, provided that all of
// them are silent, and only read. A server with overlapping long polls could otherwise never restart.
func (s *Sockets) abortSilentReads(ctx context.Context) {
	p, ok := socketcontrol.PatienceOf(ctx)
	if !ok || s.config().CloseAfter == Never {
		return
	}

	list := slices.DeleteFunc(s.listSlowRequests(), func(r slowRequest) bool { return r.answering })
	mustFinish := func(r slowRequest) bool { return !r.silent || !r.onlyReads() }
	if !slices.ContainsFunc(list, mustFinish) {
		s.abortRequests(p, list)
	}
}

// abortRequests aborts the silent requests in list, counts them as cut, and reports them to the engine.
func (s *Sockets) abortRequests(p socketcontrol.Patience, list []slowRequest) {
	var aborted []slowRequest
	for _, r := range list {
		if r.id.conn.abort(r.q) {
			aborted = append(aborted, r)
			s.long.cut.Add(1)
			p.Report.NoteAborted(r.route())
		}
	}
	s.logClients(splitSlow(aborted))
}

// abort ends the request q so that its client sees an error, even if the handler hangs or goes on to respond. Other
// requests on the connection continue. It returns false if the handler has returned already.
func (t *tracker) abort(q *request) bool {
	t.mu.Lock()
	inFlight := !q.unlisted
	if inFlight {
		t.resetOnCloseLocked()
		q.failWrites() // valid only until the handler returns, which the mutex prevents
		t.unlist(q)
	}
	t.mu.Unlock()
	if !inFlight {
		return false
	}

	if q.http1 && t.raw != nil {
		t.closeUnderHandler()
	}
	if q.ctx.cancelable() {
		q.ctx.cancelForDrain()
	}
	t.seq.Add(1)
	return true
}

// failWrites makes all further writes of the response to q fail. With HTTP/2, net/http also resets the stream at once.
// The handler must not have returned yet.
func (q *request) failWrites() {
	_ = http.NewResponseController(q.writer).SetWriteDeadline(longAgo()) // unsupported if middleware hides the writer
}
