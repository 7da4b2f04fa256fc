package traffic

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
)

// A call is an HTTP request that is being served. It is the only allocation that the Meter adds to a request: the
// context and the ResponseWriter of the handler both point into it.
type call struct {
	pending
	ctx     callContext
	real    http.ResponseWriter
	body    *body       // nil unless this is an HTTP/1 request with a body
	settled atomic.Bool // the request has its result, or needs none
	status  int16       // 0 until the response begins
	left    bool        // the client had left by then
}

// A callContext lets Ignore and HealthCheck find the call behind any middleware.
type callContext struct {
	context.Context
	call *call
}

type callKey struct{}

func (c *callContext) Value(key any) any {
	if _, ok := key.(callKey); ok {
		return c.call
	}
	return c.Context.Value(key)
}

func (c *callContext) String() string { return fmt.Sprint(c.Context) }

// Serve calls next and counts the request.
func (m *Meter) Serve(next http.Handler, w http.ResponseWriter, r *http.Request) {
	if m.off() {
		next.ServeHTTP(w, r)
		return
	}
	wrap := wrapperFor(w)
	// PRI is the preface of HTTP/2, for a handler that hijacks the connection and serves its requests out of sight.
	judged := wrap != nil && r.Method != "PRI" && !isHealthCheck(r)
	var c *call
	if judged && r.ProtoMajor == 1 && r.Body != nil && r.Body != http.NoBody {
		c, r = callWithBody(r)
		defer c.body.finish()
	} else {
		c = new(call)
	}
	c.real, c.ctx = w, callContext{r.Context(), c}
	*r = *r.WithContext(&c.ctx) // in place, as http.ServeMux sets Pattern: this allocates nothing
	if !judged {
		c.meter, c.counters = m, m.unjudged
		c.counters.begun.Add(1)
		next.ServeHTTP(w, r)
		return
	}
	c.pending = m.begin(r.Method, r.URL.Path)
	defer c.settle(failed) // takes effect after a panic or runtime.Goexit
	next.ServeHTTP(wrap(c), r)
	c.body.enforceLimit(c.real, int(c.status))
	c.commit()
}

// respond is called before anything that sends the status, unless an earlier one has been sent.
func (c *call) respond(status int) {
	if c.status == 0 && status >= 200 && status <= 999 {
		c.status, c.left = int16(status), c.ctx.Err() != nil
		c.body.enforceLimit(c.real, status)
	}
}

// commit counts the request by its status: the handler has returned, or has begun to stream.
func (c *call) commit() {
	c.respond(http.StatusOK)
	reads := c.method == http.MethodGet || c.method == http.MethodHead
	switch {
	case c.left, c.status >= 500:
		c.settle(failed)
	case c.status < 300, c.status == http.StatusNotModified, c.status < 400 && !reads:
		c.settle(good)
	default:
		c.settle(rejected)
	}
}

func (c *call) settle(r result) {
	if !c.settled.Load() && !c.settled.Swap(true) {
		c.end(r)
	}
}

// Ignore withdraws the request of ctx from all counts. The library's own handlers call it first.
func Ignore(ctx context.Context) { withdraw(ctx) }

// HealthCheck marks the request of ctx as a health check, which sets only Sample.Reached.
func HealthCheck(ctx context.Context) {
	if m := withdraw(ctx); m != nil {
		m.unjudged.begun.Add(1)
	}
}

// withdraw returns the Meter that had counted the request, or nil.
func withdraw(ctx context.Context) *Meter {
	c, ok := ctx.Value(callKey{}).(*call)
	if !ok || c.settled.Swap(true) {
		return nil
	}
	c.counters.begun.Add(-1)
	return c.meter
}
