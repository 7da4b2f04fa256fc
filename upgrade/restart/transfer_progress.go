package restart

import (
	"net/http"
	"strconv"
	"sync/atomic"
	"time"
)

const (
	// minSlowAge is the age at which a request counts as slow.
	minSlowAge = time.Second
	// stallTime is how long a transfer may go without progress. A slow client opens its TCP window in large steps.
	stallTime = 15 * time.Second
	// bulkSize is the size from which a response is a download even if it has only filled the buffers so far.
	bulkSize = 32 << 10
)

// A progress tracks how the bodies of a request and its response advance. Times are values of Sockets.now.
type progress struct {
	movedAt  atomic.Int64 // when the handler last read from the request or wrote to the response
	received atomic.Int64
	written  atomic.Int64

	uploadSize int64 // the request's Content-Length, or -1
	unobserved bool  // the handler's calls are not visible, so only its connection shows progress
	completed  bool  // the handler has returned, and its client is still there

	// The tracker's mutex guards the remaining fields.
	respondedAt  int64 // 0 until the response begins
	flushed      bool
	download     bool  // see isDownload
	downloadSize int64 // the response's Content-Length, if it is at least bulkSize
	sentBefore   int64 // the bytes that the connection had sent when such a response began
}

// Moved implements traffic.Observer.
func (c *classifier) Moved(received, written int) {
	c.movedAt.Store(c.t.s.now())
	if received > 0 {
		c.received.Add(int64(received))
	} else {
		c.written.Add(int64(written))
	}
}

// noteResponse records that the response has begun with the header h, or was flushed. t.mu must be held.
func (p *progress) noteResponse(t *tracker, h http.Header, flushed bool) {
	p.flushed = flushed
	if p.respondedAt != 0 {
		return
	}

	p.respondedAt = t.s.now()
	p.download = isDownload(h)
	if !p.download {
		return
	}
	if size, _ := strconv.ParseInt(h.Get("Content-Length"), 10, 64); size >= bulkSize {
		p.downloadSize = size
		p.sentBefore, _ = t.sent()
	}
}

// advances reports whether q is a long request that makes progress. t.mu must be held.
func (t *tracker) advances(q *request, now int64) bool {
	began := int64(q.since.Sub(t.s.epoch))
	if now-began < int64(minSlowAge) {
		return false
	}
	if q.isAnswering(now) {
		return false
	}

	movedAt := t.lastMove(q)
	if movedAt == 0 || now-movedAt > int64(stallTime) {
		return false
	}

	// A long poll or a hung handler may have read its request and sent a header, but only at its beginning.
	movedLater := movedAt-began >= int64(minSlowAge/2)
	return movedLater || q.isBulk()
}

// isAnswering reports whether the response has only just begun, like that of a long poll that is ending.
func (p *progress) isAnswering(now int64) bool {
	return p.respondedAt != 0 && now-p.respondedAt < int64(minSlowAge/2)
}

func (p *progress) isBulk() bool { return p.downloadSize > 0 || p.written.Load() >= bulkSize }

// A downloadTail is the end of a large HTTP/2 response, which buffers hold after its handler has returned. That can be
// several megabytes. The client acknowledges them as it reads, so the connection is never silent enough for a drain,
// and closing it would answer the next acknowledgement with a reset.
type downloadTail struct {
	target
	since       time.Time
	respondedAt int64
	returnedAt  int64 // 0 if there is no tail
}

// noteTail records the tail of q, whose handler has returned. t.mu must be held.
func (t *tracker) noteTail(q *request) {
	if q.http1 || !q.completed || !q.isBulk() || q.kind == eventStream {
		return
	}
	const silent = false
	endedByDrain := t.s.paused.Load() && (q.poll || t.s.slow.mayEnd(q, silent))
	if !endedByDrain {
		t.tail = downloadTail{target: q.target, since: q.since, respondedAt: q.respondedAt, returnedAt: t.s.now()}
	}
}

// tailAdvances reports whether the client is still reading the tail of a long download. t.mu must be held.
func (t *tracker) tailAdvances(now int64) bool {
	if t.tail.returnedAt == 0 || now-t.tail.respondedAt < int64(minSlowAge) {
		return false
	}

	// What a client sends after a silence is a ping, and no acknowledgement.
	quiet := int64(t.s.config().Quiet)
	wasSilent := t.activeSince.Load()-t.tail.returnedAt >= quiet
	isSilent := now-max(t.tail.returnedAt, t.silentSince.Load()) >= quiet
	if !wasSilent && !isSilent {
		return true
	}

	state, _ := sendStateOf(t.raw)
	return state.hasBacklog && state.idleFor < stallTime
}

// lastMove returns when a body of q last advanced, or 0 if none has. t.mu must be held.
func (t *tracker) lastMove(q *request) int64 {
	if q.unobserved {
		_, sentAt := t.sent()
		return max(sentAt, t.silentSince.Load())
	}

	// One call of the handler can last for a whole download, so ask the connection too. The streams of HTTP/2 share a
	// connection, whose traffic says nothing about one that has flushed and may be idle.
	movedAt := q.movedAt.Load()
	mayBeSending := q.respondedAt != 0 && (q.http1 || !q.flushed)
	if !mayBeSending {
		return movedAt
	}
	if _, sentAt := t.sent(); sentAt > q.respondedAt-int64(kernelTick) {
		return max(movedAt, sentAt)
	}
	return movedAt
}

// kernelTick is the largest error of the kernel's time stamps for a connection.
const kernelTick = 20 * time.Millisecond

// timeLeft estimates how long q still needs, from its size and its rate so far. It returns 0 if that is unknown. t.mu
// must be held.
func (t *tracker) timeLeft(q *request, now int64) time.Duration {
	if q.downloadSize > 0 {
		sent, _ := t.sent()
		return extrapolate(time.Duration(now-q.respondedAt), sent-q.sentBefore, q.downloadSize)
	}
	return extrapolate(time.Since(q.since), q.received.Load(), q.uploadSize)
}

// extrapolate returns how long the rest of size bytes takes if done of them took elapsed, or 0 if that is unknown.
func extrapolate(elapsed time.Duration, done, size int64) time.Duration {
	// A header or a first few bytes say nothing about the rate: a proxy may be waiting for the rest.
	if done < bulkSize || done >= size {
		return 0
	}

	const longest = 1000 * time.Hour // keeps the result from overflowing
	left := float64(elapsed) * float64(size-done) / float64(done)
	return time.Duration(min(left, float64(longest)))
}

// A sendState is what the kernel knows about the data that was written to a connection.
type sendState struct {
	acknowledged int64         // bytes
	idleFor      time.Duration // since data was last sent
	hasBacklog   bool          // some data has not been sent yet
}

// sent returns how many bytes the connection has delivered, and when it last sent any. Both are 0 if they are unknown.
func (t *tracker) sent() (bytes, at int64) {
	if state, ok := sendStateOf(t.raw); ok {
		return state.acknowledged, t.s.now() - int64(state.idleFor)
	}
	return t.sentBytes.Load(), t.sentAt.Load()
}

// write implements Write for a connection whose progress the kernel does not report. It writes a large HTTP response in
// parts, so that its progress shows. Other protocols may rely on concurrent writes staying whole.
func (t *tracker) write(p []byte) (total int, err error) {
	for {
		part := p[total:]
		if len(part) > bulkSize && !t.opaque() {
			part = part[:bulkSize]
		}

		n, err := t.raw.Write(part)
		total += n
		if n > 0 {
			t.sentBytes.Add(int64(n))
			t.sentAt.Store(t.s.now())
		}
		if err != nil || total == len(p) {
			return total, err
		}
	}
}
