package httpapi_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// dialInMemory starts s, and returns a connection to it whose deadlines follow the fake time of a bubble.
func dialInMemory(t *testing.T, s *http.Server) net.Conn {
	var network enginetest.Pipes
	go s.Serve(network.Listen("server"))
	conn, err := network.Dial(t.Context(), "pipe", "server")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		conn.Close()
		s.Shutdown(context.Background())
	})
	return conn
}

func TestSlowUploads(t *testing.T) {
	// A middleware that hides the deadlines of the connection.
	hiding := func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			h.ServeHTTP(struct{ http.ResponseWriter }{w}, r)
		})
	}
	for reason, limits := range map[string][2]time.Duration{
		"UploadStalled": {50 * time.Millisecond, time.Hour},
		"UploadTooSlow": {time.Hour, 50 * time.Millisecond},
	} {
		c := config(&fake{})
		c.UploadIdle, c.UploadTotal = limits[0], limits[1]
		stall := func(t *testing.T, conn net.Conn) {
			fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\n0123456789", stage)
			resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatal(err)
			}
			got := text(t, resp)
			if resp.StatusCode != 408 || !strings.Contains(got, reason) || !strings.Contains(got, "10 bytes") {
				t.Errorf("%s %s", resp.Status, got)
			}
		}
		t.Run("deadlines "+reason, func(t *testing.T) {
			conn, err := net.Dial("tcp", serve(t, handler(t, c)).Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			stall(t, conn)
		})
		// The watchdog also times the read of bytes that have already arrived, so this case needs fake time.
		t.Run("watchdog "+reason, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				stall(t, dialInMemory(t, &http.Server{Handler: hiding(handler(t, c))}))
			})
		})
	}
}

// An upload that makes progress, and its processing, may outlast the server's timeouts.
func TestUploadOutlastsTheServersTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fake{stage: func(ctx context.Context, body io.Reader, _ api.StageOptions) (api.Staged, error) {
			s, err := take(body)
			select { // long enough for the deadlines to expire
			case <-time.After(3200 * time.Millisecond):
			case <-ctx.Done():
				t.Error("the context ended while the upload was worked on")
			}
			return s, err
		}}
		c := config(f)
		c.UploadIdle = 3 * time.Second
		conn := dialInMemory(t, &http.Server{Handler: handler(t, c),
			ReadTimeout: time.Second, WriteTimeout: time.Second})
		go func() {
			fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n", stage)
			for range 6 {
				time.Sleep(200 * time.Millisecond)
				fmt.Fprint(conn, "5\r\npiece\r\n")
			}
			fmt.Fprint(conn, "0\r\n\r\n")
		}()
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		if body := text(t, resp); resp.StatusCode != 201 {
			t.Errorf("%s %s", resp.Status, body)
		}
	})
}

func TestOneUploadAtATime(t *testing.T) {
	entered, leave := make(chan struct{}), make(chan struct{})
	f := &fake{stage: func(_ context.Context, body io.Reader, _ api.StageOptions) (api.Staged, error) {
		entered <- struct{}{}
		<-leave
		return take(body)
	}}
	h := handler(t, config(f))
	first := make(chan int, 1)
	go func() { first <- do(h, "POST", stage, "abc").StatusCode }()
	<-entered
	for _, target := range []string{stage, "/api/v3/system/upgrade"} {
		r := do(h, "POST", target, "abc")
		if got := text(t, r); r.StatusCode != 429 || !strings.Contains(got, "UploadInProgress") || r.Header.Get("Retry-After") == "" {
			t.Errorf("%s: %s %s", target, r.Status, got)
		}
	}
	close(leave)
	if status := <-first; status != 201 {
		t.Errorf("the first: %d", status)
	}
	go func() { <-entered }()
	if r := do(h, "POST", stage, "abc"); r.StatusCode != 201 {
		t.Errorf("afterwards: %s", r.Status)
	}
}

// meter generates bytes, and tracks how many have not been consumed yet.
type meter struct {
	left, made, used, worst int64
}

func (m *meter) Read(p []byte) (int, error) {
	if m.left == 0 {
		return 0, io.EOF
	}
	n := min(int64(len(p)), m.left)
	m.left -= n
	m.made += n
	return int(n), nil
}

func (m *meter) consume(body io.Reader) (api.Staged, error) {
	buf := make([]byte, 8<<10)
	for {
		n, err := body.Read(buf)
		m.worst = max(m.worst, m.made-m.used)
		m.used += int64(n)
		if err == io.EOF {
			return api.Staged{}, nil
		}
		if err != nil {
			return api.Staged{}, err
		}
	}
}

// Only one buffer separates the client from the store, whatever the upload's size.
func TestUploadsAreStreamed(t *testing.T) {
	const size = 160 << 20
	synctest.Test(t, func(t *testing.T) { // one goroutine at a time: the meter needs no lock
		m := &meter{left: size}
		f := &fake{stage: func(_ context.Context, body io.Reader, _ api.StageOptions) (api.Staged, error) {
			return m.consume(body)
		}}
		r := httptest.NewRequest("POST", stage, m)
		r.ContentLength = -1
		w := httptest.NewRecorder()
		handler(t, config(f)).ServeHTTP(w, r)
		if w.Code != 201 || m.used != size {
			t.Fatalf("%d, %d bytes; %s", w.Code, m.used, w.Body)
		}
		if m.worst > 64<<10 {
			t.Errorf("%d bytes were held at once", m.worst)
		}
	})
}

func BenchmarkUpload(b *testing.B) {
	const size = 128 << 20
	f := &fake{stage: func(_ context.Context, body io.Reader, _ api.StageOptions) (api.Staged, error) {
		_, err := io.Copy(io.Discard, body)
		return api.Staged{}, err
	}}
	s := serve(b, handler(b, config(f)))
	b.SetBytes(size)
	b.ReportAllocs()
	for b.Loop() {
		resp, err := http.Post(s.URL+stage, "application/octet-stream", struct{ io.Reader }{&meter{left: size}})
		if err != nil {
			b.Fatal(err)
		}
		if text(b, resp); resp.StatusCode != 201 {
			b.Fatal(resp.Status)
		}
	}
}
