//go:build unix

package restart

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"mime/multipart"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// A specimen is a server for HTTP/1 and HTTP/2, attached or plain.
type specimen struct {
	addr   string
	client *http.Client
	meter  *traffic.Meter // nil if the server is plain
	logged logLines
	ended  chan struct{} // receives when ServeHTTP of the server has returned or panicked
}

type logLines chan string

func (l logLines) Write(p []byte) (int, error) { l <- string(p); return len(p), nil }

// newSpecimen serves h. Its client speaks the given major version of HTTP.
func newSpecimen(t testing.TB, attached bool, major int, h http.HandlerFunc, edits ...func(*http.Server)) *specimen {
	t.Helper()
	return newSpecimenWith(t, Config{}, attached, major, h, edits...)
}

// newSpecimenWith is like newSpecimen, and configures the sockets with c.
func newSpecimenWith(t testing.TB, c Config, attached bool, major int, h http.HandlerFunc, edits ...func(*http.Server)) *specimen {
	t.Helper()
	p := &specimen{logged: make(logLines, 100), ended: make(chan struct{}, 100)}
	srv := &http.Server{Handler: h, ErrorLog: log.New(p.logged, "", 0), Protocols: new(http.Protocols)}
	srv.Protocols.SetHTTP1(true)
	srv.Protocols.SetUnencryptedHTTP2(true)
	for _, edit := range edits {
		edit(srv)
	}
	listen := new(net.ListenConfig).Listen
	if attached {
		s, err := New(c)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Attach(srv); err != nil {
			t.Fatal(err)
		}
		listen, p.meter = s.Listen, s.Exec().Traffic
	}
	inner := srv.Handler
	srv.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() { p.ended <- struct{}{} }()
		inner.ServeHTTP(w, r)
	})
	l, err := listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go srv.Serve(l)
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetHTTP1(major == 1)
	transport.Protocols.SetUnencryptedHTTP2(major == 2)
	t.Cleanup(func() { srv.Close(); transport.CloseIdleConnections() })
	p.addr, p.client = l.Addr().String(), &http.Client{Transport: transport}
	return p
}

// get returns status, body and trailers of the response to GET /, or "aborted".
func (p *specimen) get() string {
	defer func() { <-p.ended }()
	resp, err := p.client.Get("http://" + p.addr)
	if err != nil {
		return "aborted"
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return "aborted"
	}
	return fmt.Sprintf("%d %s %v", resp.StatusCode, body, resp.Trailer)
}

// counted compares the sum of all routes in the next Sample of an attached server.
func (p *specimen) counted(t *testing.T, want traffic.Counts) {
	t.Helper()
	got := p.take()
	if p.meter != nil && got != want {
		t.Errorf("counted %+v, want %+v", got, want)
	}
}

// take returns the sum of all routes in the next Sample, without latencies.
func (p *specimen) take() (sum traffic.Counts) {
	for _, c := range p.meter.Take().Routes {
		sum.Add(c)
	}
	sum.LogLatency, sum.Slowest = 0, 0
	return sum
}

var oneGood, oneFailed = traffic.Counts{Begun: 1, Good: 1}, traffic.Counts{Begun: 1, Failed: 1}

var oneStream = traffic.Counts{Begun: 1, Good: 1, Open: 1}

// sameAsPlain runs observe with a plain and an attached server. Both results must be equal, and contain want.
func sameAsPlain(t *testing.T, major int, h http.HandlerFunc, want string, observe func(*specimen) string) {
	t.Helper()
	plain, attached := observe(newSpecimen(t, false, major, h)), observe(newSpecimen(t, true, major, h))
	if attached != plain || !strings.Contains(plain, want) {
		t.Errorf("HTTP/%d: want %q\nplain:    %.500q\nattached: %.500q", major, want, plain, attached)
	}
}

func TestWriterHasTheSameMethods(t *testing.T) {
	for major, want := range map[int]string{1: "Hijack", 2: "Push"} {
		sameAsPlain(t, major, func(w http.ResponseWriter, r *http.Request) {
			for typ, i := reflect.TypeOf(w), 0; i < typ.NumMethod(); i++ {
				if name := typ.Method(i).Name; name != "Unwrap" {
					fmt.Fprintln(w, name)
				}
			}
			control, later := http.NewResponseController(w), time.Now().Add(time.Hour)
			fmt.Fprintln(w, control.SetReadDeadline(later), control.SetWriteDeadline(later), control.EnableFullDuplex())
			fmt.Fprintln(w, w.(interface{ CloseNotify() <-chan bool }).CloseNotify() != nil)
			if pusher, ok := w.(http.Pusher); ok {
				fmt.Fprintln(w, pusher.Push("/pushed", nil))
			}
		}, want, func(p *specimen) string { defer p.counted(t, oneGood); return p.get() })
	}
}

func TestDisabledMeterPassesTheRealWriter(t *testing.T) {
	sameAsPlain(t, 1, func(w http.ResponseWriter, r *http.Request) { fmt.Fprintf(w, "%T", w) },
		"*http.", func(p *specimen) string { p.meter.Disable(); return p.get() })
}

func TestResponsesAreUnchanged(t *testing.T) {
	for name, c := range map[string]struct {
		h       http.HandlerFunc
		want    string
		counted traffic.Counts
	}{
		"trailers": {func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Trailer", "Sum")
			io.WriteString(w, "text")
			w.Header().Set("Sum", "1")
		}, "200 text map[Sum:[1]]", oneGood},
		"early hints": {func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(http.StatusEarlyHints)
			w.WriteHeader(http.StatusBadGateway)
		}, "502", oneFailed},
		"a source that fails at once": {func(w http.ResponseWriter, r *http.Request) {
			io.Copy(w, iotest.ErrReader(io.ErrClosedPipe))
			w.WriteHeader(http.StatusBadGateway)
		}, "502", oneFailed},
		"an expired write deadline": {func(w http.ResponseWriter, r *http.Request) {
			io.WriteString(w, "text")
			http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0))
		}, "aborted", oneFailed},
	} {
		t.Run(name, func(t *testing.T) {
			for major := 1; major <= 2; major++ {
				sameAsPlain(t, major, c.h, c.want, func(p *specimen) string {
					defer p.counted(t, c.counted)
					return p.get()
				})
			}
		})
	}
}

// A watchedFile counts the bytes that are copied through user space.
type watchedFile struct {
	*os.File
	copied int
}

func (f *watchedFile) Read(p []byte) (int, error) {
	n, err := f.File.Read(p)
	f.copied += n
	return n, err
}

func TestSendfileIsUsed(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("sendfile is verified on Linux")
	}
	const size = 1 << 20
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
		t.Fatal(err)
	}
	var copied atomic.Int64
	sameAsPlain(t, 1, func(w http.ResponseWriter, r *http.Request) {
		file, _ := os.Open(path)
		defer file.Close()
		f := &watchedFile{File: file}
		http.ServeContent(w, r, "file.html", time.Time{}, f)
		copied.Store(int64(f.copied))
	}, "true true", func(p *specimen) string {
		defer p.counted(t, oneGood)
		complete := len(p.get()) > size
		return fmt.Sprint(complete, copied.Load() < 4096)
	})
}

func TestHijackedRequestIsAStream(t *testing.T) {
	sameAsPlain(t, 1, func(w http.ResponseWriter, r *http.Request) {
		c, buffered, _ := w.(http.Hijacker).Hijack()
		defer c.Close()
		io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\n\r\n")
		line, _ := buffered.ReadString('\n')
		io.WriteString(c, line)
		panic(http.ErrAbortHandler)
	}, "echo", func(p *specimen) string {
		c := dial(t, p.addr)
		io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		in := bufio.NewReader(c)
		status, _ := in.ReadString('\n')
		p.counted(t, oneStream)
		io.WriteString(c, "echo\n")
		rest, _ := io.ReadAll(in)
		<-p.ended
		p.counted(t, traffic.Counts{Failed: 1})
		return status + string(rest)
	})
}

func TestStreamIsCountedWhenItBegins(t *testing.T) {
	for _, flush := range []func(http.ResponseWriter){
		func(w http.ResponseWriter) { w.(http.Flusher).Flush() },
		func(w http.ResponseWriter) { http.NewResponseController(w).Flush() },
	} {
		for major := 1; major <= 2; major++ {
			sameAsPlain(t, major, func(w http.ResponseWriter, r *http.Request) {
				for range 2 {
					io.WriteString(w, "data: event\n\n")
					flush(w)
				}
				<-r.Context().Done()
			}, "data: event", func(p *specimen) string {
				resp, err := p.client.Get("http://" + p.addr)
				if err != nil {
					t.Fatal(err)
				}
				line, _ := bufio.NewReader(resp.Body).ReadString('\n')
				p.counted(t, oneStream)
				resp.Body.Close()
				<-p.ended
				p.counted(t, traffic.Counts{})
				return line
			})
		}
	}
}

func TestHangingRequestFailsWhenItsClientLeaves(t *testing.T) {
	for major := 1; major <= 2; major++ {
		entered := make(chan struct{})
		p := newSpecimen(t, true, major, func(_ http.ResponseWriter, r *http.Request) {
			close(entered)
			<-r.Context().Done()
		})
		ctx, leave := context.WithCancel(t.Context())
		r, _ := http.NewRequestWithContext(ctx, "GET", "http://"+p.addr, nil)
		go p.client.Do(r)
		<-entered
		p.counted(t, traffic.Counts{Begun: 1})
		leave()
		<-p.ended
		p.counted(t, traffic.Counts{Failed: 1})
	}
}

func TestPanicsReachNetHTTP(t *testing.T) {
	for want, abort := range map[string]func(){
		"aborted: boom, 1 panic, origin true": func() { panicOrigin(errors.New("boom")) },
		"aborted, silent":                     func() { panicOrigin(http.ErrAbortHandler) },
		"aborted":                             runtime.Goexit,
	} {
		for major := 1; major <= 2; major++ {
			sameAsPlain(t, major, func(w http.ResponseWriter, r *http.Request) {
				w.WriteHeader(http.StatusOK)
				abort()
			}, want, func(p *specimen) string {
				defer p.counted(t, oneFailed)
				got := p.get()
				if !strings.Contains(want, "boom") {
					return got + map[bool]string{true: ", silent"}[len(p.logged) == 0 && want != "aborted"]
				}
				line, stack, _ := strings.Cut(<-p.logged, "\n")
				return fmt.Sprintf("%s%s, %d panic, origin %v", got, line[strings.LastIndex(line, ":"):],
					strings.Count(stack, "\npanic("), strings.Contains(stack, "panicOrigin"))
			})
		}
	}
}

func panicOrigin(v any) { panic(v) }

// post sends a body over HTTP/1.1, and reports the response and what has become of the connection.
func (p *specimen) post(t *testing.T, header, body string) string {
	return p.exchange(t, header, body, len(body) < 100<<10) // a larger one may still be on its way
}

// postLast is post without a next request, for a connection that the server closes.
func (p *specimen) postLast(t *testing.T, header, body string) string {
	return p.exchange(t, header, body, false)
}

func (p *specimen) exchange(t *testing.T, header, body string, sendNext bool) string {
	c := dial(t, p.addr)
	go io.WriteString(c, "POST / HTTP/1.1\r\nHost: a\r\n"+header+"\r\n"+body)
	in := bufio.NewReader(c)
	resp, err := http.ReadResponse(in, nil)
	for err == nil && resp.StatusCode == http.StatusContinue {
		resp, err = http.ReadResponse(in, nil)
	}
	if err != nil {
		return err.Error()
	}
	text, _ := io.ReadAll(resp.Body)
	if sendNext {
		io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	}
	_, err = in.ReadByte() // a reset would be another error than EOF
	return fmt.Sprintf("%d %s close=%v next=%v", resp.StatusCode, text, resp.Close, err)
}

func TestMaxBytesReader(t *testing.T) {
	const limit = 1000
	reply := func(w http.ResponseWriter, code int, err error) {
		if err != nil {
			http.Error(w, err.Error(), code)
		}
	}
	readAll := func(w http.ResponseWriter, r *http.Request) {
		_, err := io.ReadAll(r.Body)
		reply(w, 413, err)
	}
	handlers := map[string]http.HandlerFunc{
		"MaxBytesHandler": http.MaxBytesHandler(http.HandlerFunc(readAll), limit).ServeHTTP,
		"Body is replaced": func(w http.ResponseWriter, r *http.Request) {
			r.Body = http.MaxBytesReader(w, r.Body, limit)
			readAll(w, r)
		},
		"JSON and 400": func(w http.ResponseWriter, r *http.Request) {
			reply(w, 400, json.NewDecoder(http.MaxBytesReader(w, r.Body, limit)).Decode(new(string)))
		},
		"the error is dropped": func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, http.MaxBytesReader(w, r.Body, limit))
		},
		"the status comes first": func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(http.StatusAccepted)
			io.Copy(io.Discard, http.MaxBytesReader(w, r.Body, limit))
		},
	}
	for name, h := range handlers {
		for _, size := range []int{512, limit, limit + 1, 5 * limit, 1 << 20} {
			if size == limit+1 && strings.HasPrefix(name, "the ") {
				continue // a success after the whole body was read: see enforceLimit in package traffic
			}
			body, want := `"`+strings.Repeat("x", size-2)+`"`, "close=false next=<nil>"
			if size > limit {
				want = "close=true next=EOF"
			}
			for i, request := range [][2]string{
				{fmt.Sprintf("Content-Length: %d\r\n", size), body},
				{"Transfer-Encoding: chunked\r\n", fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", size, body)},
				{fmt.Sprintf("Content-Length: %d\r\nExpect: 100-continue\r\n", size), body},
			} {
				t.Run(fmt.Sprint(name, "/", size, "/", i), func(t *testing.T) {
					want, post := want, (*specimen).post
					if name == "the status comes first" && strings.Contains(request[0], "Expect") {
						// net/http closes the connection if the status precedes the reading of such a body.
						// No limit is involved, so the server does not linger, and a next request could cause a reset.
						want, post = "close=true next=EOF", (*specimen).postLast
					}
					sameAsPlain(t, 1, h, want, func(p *specimen) string { return post(p, t, request[0], request[1]) })
				})
			}
		}
	}
}

func TestConnectionIsKeptBelowTheLimit(t *testing.T) {
	for name, h := range map[string]http.HandlerFunc{
		"LimitReader": func(w http.ResponseWriter, r *http.Request) {
			io.ReadAll(io.LimitReader(r.Body, 100))
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		},
		"a syntax error": func(w http.ResponseWriter, r *http.Request) {
			json.NewDecoder(http.MaxBytesReader(w, r.Body, 5000)).Decode(new(string))
			w.WriteHeader(http.StatusBadRequest)
		},
		"the exact length": func(w http.ResponseWriter, r *http.Request) {
			io.ReadFull(http.MaxBytesReader(w, r.Body, 5000), make([]byte, r.ContentLength, 4096))
		},
	} {
		t.Run(name, func(t *testing.T) {
			sameAsPlain(t, 1, h, "close=false next=<nil>", func(p *specimen) string {
				return p.post(t, "Content-Length: 2000\r\n", strings.Repeat("x", 2000))
			})
		})
	}
}

// net/http must still see its own Body, or it would wait for one that the client holds back.
func TestUnreadBodyIsNotAwaited(t *testing.T) {
	for _, header := range []string{"Content-Length: 9\r\nExpect: 100-continue\r\n", "Content-Length: 9999999\r\n"} {
		sameAsPlain(t, 1, http.NotFound, "404 true", func(p *specimen) string {
			c := dial(t, p.addr)
			io.WriteString(c, "POST / HTTP/1.1\r\nHost: a\r\n"+header+"\r\n")
			resp := answerOf(t, bufio.NewReader(c))
			return fmt.Sprint(resp.StatusCode, resp.Close)
		})
	}
}

func TestRequestTrailersArrive(t *testing.T) {
	for _, announced := range []string{"", "Trailer: Sum\r\n"} {
		sameAsPlain(t, 1, func(w http.ResponseWriter, r *http.Request) {
			io.ReadAll(r.Body)
			fmt.Fprint(w, r.Trailer)
		}, "Sum:[1]", func(p *specimen) string {
			return p.post(t, "Transfer-Encoding: chunked\r\n"+announced, "1\r\nx\r\n0\r\nSum: 1\r\n\r\n")
		})
	}
}

func TestUploadedFilesAreRemoved(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	file, _ := form.CreateFormFile("file", "name")
	file.Write(make([]byte, 100))
	form.Close()
	files := func() int { list, _ := os.ReadDir(dir); return len(list) }
	sameAsPlain(t, 1, func(w http.ResponseWriter, r *http.Request) {
		r.ParseMultipartForm(1)
		fmt.Fprint(w, files())
	}, "200 1 close=false next=<nil> 0", func(p *specimen) string {
		header := fmt.Sprintf("Content-Type: %s\r\nContent-Length: %d\r\n", form.FormDataContentType(), body.Len())
		return fmt.Sprint(p.post(t, header, body.String()), " ", files())
	})
}
