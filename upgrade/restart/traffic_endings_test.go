//go:build unix

package restart

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// These tests go through the ways in which a request can end in net/http, as package traffic lists them.

func flush(w http.ResponseWriter) { w.(http.Flusher).Flush() }

// TestCountsAgreeWithTheClient checks each case against what a real client gets.
func TestCountsAgreeWithTheClient(t *testing.T) {
	declares := func(length string, parts ...string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", length)
			for _, part := range parts {
				io.WriteString(w, part)
			}
		}
	}
	// outlive waits until the write deadline has passed, and HTTP/2 has acted on it.
	outlive := func(w http.ResponseWriter, r *http.Request) {
		http.NewResponseController(w).SetWriteDeadline(time.Now().Add(time.Millisecond))
		if time.Sleep(2 * time.Millisecond); r.ProtoMajor == 2 {
			<-r.Context().Done()
		}
	}
	for name, c := range map[string]struct {
		h       http.HandlerFunc
		timeout time.Duration
		want    traffic.Counts
	}{
		"whole":                 {h: declares("4", "te", "xt"), timeout: time.Hour, want: oneGood},
		"empty":                 {h: declares("0"), want: oneGood},
		"shorter than declared": {h: declares("5", "text"), want: oneFailed},
		"longer than declared":  {h: declares("3", "text"), want: oneFailed},
		"long":                  {h: declares("8000", strings.Repeat("text", 2000)), want: oneGood},
		"middleware that cancels its context": {h: func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			*r = *r.WithContext(ctx)
			io.WriteString(w, "text")
		}, want: oneGood},
		"not modified": {h: func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusNotModified)
			io.WriteString(w, "text")
		}, want: oneGood},
		"a source that breaks off": {h: func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "9000")
			parts := io.MultiReader(io.LimitReader(endlessReader{}, 8000), iotest.ErrReader(io.ErrNoProgress))
			io.Copy(w, struct{ io.Reader }{parts}) // in one call of ReadFrom
		}, want: oneFailed},
		"WriteTimeout without a unit": {h: func(w http.ResponseWriter, r *http.Request) {
			if r.ProtoMajor == 2 {
				<-r.Context().Done()
			}
			io.WriteString(w, "text")
		}, timeout: 5, want: oneFailed},
		"a deadline after the status": {h: func(w http.ResponseWriter, r *http.Request) {
			io.WriteString(w, "text")
			outlive(w, r)
		}, want: oneFailed},
		"a deadline in a long response": {h: func(w http.ResponseWriter, r *http.Request) {
			io.WriteString(w, "text")
			outlive(w, r)
			w.Write(make([]byte, 1<<16))
		}, want: oneFailed},
		"a deadline in a stream": {h: func(w http.ResponseWriter, r *http.Request) {
			flush(w)
			outlive(w, r)
		}, want: oneFailed},
		"a stream that ends": {h: func(w http.ResponseWriter, _ *http.Request) {
			flush(w)
			io.WriteString(w, "text")
		}, want: oneGood},
		"a stream that is aborted": {h: func(w http.ResponseWriter, _ *http.Request) {
			flush(w)
			panic(http.ErrAbortHandler)
		}, want: oneFailed},
	} {
		t.Run(name, func(t *testing.T) {
			for _, closeAfter := range []time.Duration{0, time.Second} { // with CloseAfter, a GET has its own context
				for major := 1; major <= 2; major++ {
					p := newSpecimenWith(t, Config{CloseAfter: closeAfter}, true, major, c.h, func(s *http.Server) { s.WriteTimeout = c.timeout })
					client := p.get()
					if got := p.take(); got != c.want || (client == "aborted") != (got.Failed > 0) {
						t.Errorf("HTTP/%d, CloseAfter %v: the client got %.40q; counted %+v, want %+v", major, closeAfter, client, got, c.want)
					}
				}
			}
		})
	}
}

func TestHandlerMayLiftTheWriteTimeout(t *testing.T) {
	p := newSpecimen(t, true, 1, func(w http.ResponseWriter, _ *http.Request) {
		http.NewResponseController(w).SetWriteDeadline(time.Time{})
	}, func(s *http.Server) { s.WriteTimeout = 5 })
	if got := p.get(); !strings.HasPrefix(got, "200") {
		t.Errorf("the client got %q", got)
	}
	p.counted(t, oneGood)
}

func TestClientThatLeavesDuringAResponse(t *testing.T) {
	endless := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "1000000000000")
		io.Copy(w, endlessReader{})
	}
	upstream := newSpecimen(t, false, 1, endless)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: upstream.addr})
	proxy.Transport = upstream.client.Transport
	for name, h := range map[string]http.HandlerFunc{"a download": endless, "a proxy, which panics": proxy.ServeHTTP} {
		for major := 1; major <= 2; major++ {
			p := newSpecimen(t, true, major, h)
			resp, err := p.client.Get("http://" + p.addr)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if <-p.ended; p.take() != oneGood {
				t.Errorf("%s over HTTP/%d is no success", name, major)
			}
		}
	}
}

func TestStreamThatIsNeverFlushed(t *testing.T) {
	for major := 1; major <= 2; major++ {
		written := make(chan struct{})
		p := newSpecimen(t, true, major, func(w http.ResponseWriter, r *http.Request) {
			io.WriteString(w, "data: event\n\n")
			close(written)
			<-r.Context().Done()
		})
		ctx, leave := context.WithCancel(t.Context())
		r, _ := http.NewRequestWithContext(ctx, "GET", "http://"+p.addr, nil)
		go p.client.Do(r)
		<-written
		leave()
		<-p.ended
		p.counted(t, oneFailed)
	}
}

func TestUploadThatBreaksOff(t *testing.T) {
	for byClient, want := range map[bool]traffic.Counts{true: {Begun: 1, Rejected: 1}, false: oneFailed} {
		for major := 1; major <= 2; major++ {
			entered := make(chan struct{})
			p := newSpecimen(t, true, major, func(w http.ResponseWriter, r *http.Request) {
				if close(entered); !byClient {
					http.NewResponseController(w).SetReadDeadline(time.Now())
				}
				if _, err := io.Copy(io.Discard, r.Body); err != nil {
					w.WriteHeader(http.StatusInternalServerError)
				}
			})
			body, upload := io.Pipe()
			go p.client.Post("http://"+p.addr, "text/plain", body)
			upload.Write(make([]byte, 1<<13))
			if <-entered; byClient {
				upload.CloseWithError(io.ErrNoProgress)
			}
			<-p.ended
			upload.Close()
			p.counted(t, want)
		}
	}
}

type endlessReader struct{}

func (endlessReader) Read(p []byte) (int, error) { return len(p), nil }

func TestGRPCStatus(t *testing.T) {
	// grpc-go flushes before it sets a declared trailer. connect-go uses a header if there is no message.
	for style, h := range map[string]func(http.ResponseWriter, string){
		"declared trailer": func(w http.ResponseWriter, status string) {
			w.Header().Set("Trailer", "Grpc-Status")
			flush(w)
			w.Header().Set("Grpc-Status", status)
		},
		"undeclared trailer": func(w http.ResponseWriter, status string) {
			io.WriteString(w, "message")
			w.Header().Set(http.TrailerPrefix+"Grpc-Status", status)
		},
		"header": func(w http.ResponseWriter, status string) { w.Header().Set("Grpc-Status", status) },
	} {
		for status, want := range map[string]traffic.Counts{
			"0": oneGood, "2": oneFailed, "13": oneFailed, "14": oneFailed,
			"5": {Begun: 1, Rejected: 1}, "16": {Begun: 1, Rejected: 1, Unauthorized: 1},
		} {
			t.Run(style+" "+status, func(t *testing.T) {
				p := newSpecimen(t, true, 2, func(w http.ResponseWriter, _ *http.Request) { h(w, status) })
				resp, err := p.client.Post("http://"+p.addr+"/pkg.Service/Get", "application/grpc", nil)
				if err != nil {
					t.Fatal(err)
				}
				io.Copy(io.Discard, resp.Body)
				resp.Body.Close()
				<-p.ended
				p.counted(t, want)
			})
		}
	}
}

func TestWebSocketStaysOpenAfterItsHandler(t *testing.T) {
	hijacked := make(chan net.Conn, 1)
	p := newSpecimen(t, true, 1, func(w http.ResponseWriter, _ *http.Request) {
		c, _, _ := w.(http.Hijacker).Hijack()
		hijacked <- c
	})
	io.WriteString(dial(t, p.addr), "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	<-p.ended
	p.counted(t, oneStream)
	p.counted(t, traffic.Counts{Open: 1})
	(<-hijacked).Close()
	p.counted(t, traffic.Counts{})
}

func TestStreamThatADrainEndsIsNoFailure(t *testing.T) {
	tiertest.Slow(t)
	sockets := make(chan *Sockets, 1)
	s, addr := local(t, Config{}, func(w http.ResponseWriter, _ *http.Request) {
		draining := (<-sockets).Draining()
		flush(w)
		<-draining
		panic(http.ErrAbortHandler)
	})
	sockets <- s
	c := dial(t, addr)
	io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	c.Read(make([]byte, 1))
	undo, err := s.Drain(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer undo()
	(&specimen{meter: s.meter}).counted(t, oneGood)
}
