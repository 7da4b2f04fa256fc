package simtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A network carries the requests of one process to the handlers of the others.
type network struct{ p *process }

var errReset = errors.New("connection reset")

// RoundTrip delivers r to the handler of the addressed member. It fails if that member is down or partitioned.
func (n network) RoundTrip(r *http.Request) (resp *http.Response, err error) {
	p, w := n.p, n.p.m.w
	o := op{what: "peer", key: r.Method + " " + r.URL.Host + r.URL.Path[strings.LastIndex(r.URL.Path, "peer"):], soft: true}
	err = p.do(r.Context(), o, func() (err error) {
		w.mu.Lock()
		var q *process
		if m := w.machines[r.URL.Host]; m != nil && (m == p.m || !m.partitioned && !p.m.partitioned) {
			q = m.proc
		}
		w.mu.Unlock()
		if q == nil || !q.serves {
			return fmt.Errorf("connect to %s: %w", r.URL.Host, errReset)
		}
		resp, err = q.serve(p.name, r)
		return err
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// serve handles the request r from the process named from. It returns a connection reset if p dies meanwhile, and may
// truncate the response as a fault.
func (p *process) serve(from string, r *http.Request) (*http.Response, error) {
	asker, _ := r.Context().Value(caller{}).(string)
	ctx, cancel := context.WithCancel(context.WithValue(r.Context(), caller{}, "peer "+from+asker))
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	var resp *http.Response
	done := make(chan struct{})
	p.m.w.calls.Go(func() {
		defer close(done)
		resp = enginetest.Deliver(p.handler, r.WithContext(ctx))
	})
	<-done
	if resp == nil || p.ctx.Err() != nil {
		return nil, fmt.Errorf("%s: %w", p.name, errReset)
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	resp.Request = r
	if p.m.w.truncatesBody() {
		b, _ := io.ReadAll(resp.Body)
		resp.Body = io.NopCloser(io.MultiReader(bytes.NewReader(b[:len(b)/2]), resetReader{}))
	}
	return resp, nil
}

// A resetReader fails every Read with a connection reset.
type resetReader struct{}

func (resetReader) Read([]byte) (int, error) { return 0, errReset }

// truncatesBody decides at random whether to cut off a response body. That simulates a broken connection between
// members, and happens only while faults are injected.
func (w *world) truncatesBody() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.calm && w.lossy > 0 && w.chance(w.lossy)
}
