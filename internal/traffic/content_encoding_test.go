package traffic

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const items = `{"items":[{"id":1,"name":"first"}],"total":1}`

func compressed(format, text string) string {
	var b bytes.Buffer
	var z io.WriteCloser
	switch format {
	case "gzip":
		z = gzip.NewWriter(&b)
	case "zlib":
		z = zlib.NewWriter(&b)
	default:
		z, _ = flate.NewWriter(&b, flate.DefaultCompression)
	}
	io.WriteString(z, text)
	z.Close()
	return b.String()
}

// noise returns bytes that cannot be compressed.
func noise(size int) string {
	p := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(p)
	return string(p)
}

func withoutLast(n int, s string) string { return s[:len(s)-n] }

// An encodedReply is a response with a Content-Encoding.
type encodedReply struct {
	coding, body string
	mediaType    string
	method       string
	status       int
}

func (e encodedReply) begin(w http.ResponseWriter) {
	w.Header()["Content-Encoding"] = strings.Split(e.coding, "\n")
	if e.mediaType != "" {
		w.Header().Set("Content-Type", e.mediaType)
	}
	if e.status != 0 {
		w.WriteHeader(e.status)
	}
}

func (e encodedReply) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	e.begin(w)
	w.Write([]byte(e.body))
}

// A headerWriter is a stubWriter that keeps its header.
type headerWriter struct {
	stubWriter
	header http.Header
}

func (w *headerWriter) Header() http.Header { return w.header }

func serveStub(m *Meter, h http.Handler, r *http.Request) {
	m.Serve(h, &headerWriter{header: http.Header{}}, r)
}

func TestBodyThatDoesNotDecodeFails(t *testing.T) {
	whole := compressed("gzip", items)
	for name, e := range map[string]encodedReply{
		"only the header":          {coding: "gzip", body: whole[:10]},
		"a part of the header":     {coding: "gzip", body: whole[:3]},
		"no checksum":              {coding: "gzip", body: withoutLast(8, whole)},
		"a wrong checksum":         {coding: "gzip", body: withoutLast(8, whole) + "12345678"},
		"an unfinished member":     {coding: "gzip", body: whole + whole[:10]},
		"not compressed":           {coding: "gzip", body: items},
		"that, above the limit":    {coding: "gzip", body: strings.Repeat(items, maxEncodedBytes)},
		"another coding":           {coding: "gzip", body: compressed("zlib", items)},
		"another name":             {coding: " X-Gzip", body: whole[:10]},
		"HTML":                     {coding: "gzip", body: whole[:10], mediaType: "text/html"},
		"longer than an outline":   {coding: "gzip", body: withoutLast(8, compressed("gzip", noise(3*baselineBytes)))},
		"plain events":             {coding: "gzip", body: event(20), mediaType: "text/event-stream"},
		"unfinished zlib":          {coding: "deflate", body: withoutLast(4, compressed("zlib", items))},
		"unfinished raw deflate":   {coding: "deflate", body: withoutLast(9, compressed("raw", items))},
		"deflate that is not that": {coding: "deflate", body: items},
	} {
		m := New()
		serveStub(m, e, request("GET", "/"))
		if n := failures(m); n != 1 {
			t.Errorf("%s: %d failures", name, n)
		}
	}
}

func TestGoodEncodedBodies(t *testing.T) {
	whole := compressed("gzip", items)
	large := noise(2 * maxEncodedBytes)
	for name, e := range map[string]encodedReply{
		"gzip":                     {coding: "gzip", body: whole},
		"of nothing":               {coding: "gzip", body: compressed("gzip", "")},
		"in several members":       {coding: "gzip", body: whole + compressed("gzip", "") + whole},
		"with padding":             {coding: "gzip", body: whole + strings.Repeat("\x00", 100)},
		"with a newline":           {coding: "gzip", body: whole + "\n"},
		"above the limit":          {coding: "gzip", body: compressed("gzip", large)},
		"above it when decoded":    {coding: "gzip", body: compressed("gzip", strings.Repeat("x", 2*maxDecodedBytes))},
		"zlib":                     {coding: "deflate", body: compressed("zlib", items)},
		"zlib above the limit":     {coding: "deflate", body: compressed("zlib", large)},
		"raw deflate":              {coding: "deflate", body: compressed("raw", items)},
		"that, above the limit":    {coding: "deflate", body: compressed("raw", large)},
		"no body":                  {coding: "gzip"},
		"identity":                 {coding: "identity", body: items},
		"an unknown coding":        {coding: "br", body: "\x1b\x02"},
		"two codings":              {coding: "gzip, br", body: "\x1b\x02"},
		"those, in two lines":      {coding: "gzip\nbr", body: "\x1b\x02"},
		"HEAD":                     {coding: "gzip", body: whole[:10], method: "HEAD"},
		"a range":                  {coding: "gzip", body: whole[5:], status: http.StatusPartialContent},
		"no content":               {coding: "gzip", body: whole[:10], status: http.StatusNoContent},
		"not modified":             {coding: "gzip", body: whole[:10], status: http.StatusNotModified},
		"events without their end": {coding: "gzip", body: withoutLast(8, whole), mediaType: "text/event-stream"},
	} {
		s := startServer(t, "plain", e.ServeHTTP)
		s.download(t, e.method)
		if n := failures(s.meter); n != 0 {
			t.Errorf("%s: %d failures", name, n)
		}
	}
}

// download makes one request, and reads the body without decoding it.
func (s *testServer) download(t *testing.T, method string) {
	t.Helper()
	r, _ := http.NewRequest(method, s.URL, nil)
	r.Header.Set("Accept-Encoding", "gzip")
	resp, err := s.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	io.Copy(io.Discard, resp.Body)
	resp.Body.Close()
	<-s.ended
}

func TestEveryWayOfWritingIsDecoded(t *testing.T) {
	whole := compressed("gzip", noise(3*baselineBytes))
	for name, write := range map[string]func(w http.ResponseWriter, s string){
		"WriteString": func(w http.ResponseWriter, s string) { io.WriteString(w, s) },
		"ReadFrom":    func(w http.ResponseWriter, s string) { copyString(w, s) },
		"as a proxy": func(w http.ResponseWriter, s string) {
			io.WriteString(w, s[:100])
			flush(w)
			io.WriteString(w, s[100:])
		},
		"with a refused excess": func(w http.ResponseWriter, s string) {
			w.Header().Set("Content-Length", strconv.Itoa(len(s)))
			io.WriteString(w, s)
			flush(w)
			io.WriteString(w, whole[:10])
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachProtocol(t, func(t *testing.T, start func(http.HandlerFunc) *testServer) {
				for want, body := range []string{whole, withoutLast(8, whole)} {
					s := start(func(w http.ResponseWriter, _ *http.Request) {
						encodedReply{coding: "gzip", mediaType: "text/html"}.begin(w)
						write(w, body)
					})
					s.download(t, "GET")
					if n := failures(s.meter); n != int64(want) {
						t.Errorf("%d failures, want %d", n, want)
					}
				}
			})
		})
	}
}

func TestEncodedBodyMayBeCutAnywhere(t *testing.T) {
	for coding, body := range map[string]string{
		"gzip":    compressed("gzip", items) + compressed("gzip", items),
		"deflate": compressed("zlib", items),
		"Deflate": compressed("raw", items),
	} {
		for cut := range len(body) {
			for _, by := range []string{"the client", "a drain"} {
				m := New()
				m.SetDraining(by == "a drain")
				ctx, leave := context.WithCancel(t.Context())
				serveStub(m, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					encodedReply{coding: coding, body: body[:cut]}.ServeHTTP(w, r)
					if by == "the client" {
						flush(w)
						leave()
					}
				}), request("GET", "/").WithContext(ctx))
				leave()

				neverSent := coding == "gzip" && by == "the client" && cut == gzipHeaderBytes
				if failures(m) != 0 && !neverSent {
					t.Errorf("%s fails if %s cuts it after %d bytes", coding, by, cut)
				}
			}
		}
	}
}

func TestOneFailureHasEveryResponseChecked(t *testing.T) {
	good := encodedReply{coding: "gzip", body: compressed("gzip", items)}
	bad := encodedReply{coding: "gzip", body: good.body[:10]}
	m := New()
	m.Track([]string{"GET /"})
	serve := func(e encodedReply, times int) {
		for range times {
			serveStub(m, e, request("GET", "/"))
		}
	}

	serve(bad, 3*checksAfterFailure)
	expect(t, m, true, routes{"GET /": {Begun: 3 * checksAfterFailure, Failed: 3 * checksAfterFailure}})

	serve(good, checksAfterFailure-1)
	serve(bad, 1)
	if n := failures(m); n != 1 {
		t.Errorf("%d failures among good responses", n)
	}

	serve(good, checksAfterFailure)
	serve(bad, 1)
	if failures(m) != 0 {
		t.Error("every response is still decoded")
	}
}

func TestCodingIsNotChecked(t *testing.T) {
	plain := encodedReply{coding: "gzip", body: items}

	t.Run("without inspection", func(t *testing.T) {
		m := New()
		m.DisableInspection()
		serveStub(m, plain, request("GET", "/"))
		expect(t, m, true, routes{"GET /": {Begun: 1, Good: 1}})
	})

	t.Run("inside middleware that compresses", func(t *testing.T) {
		m := New()
		outer := struct{ http.ResponseWriter }{httptest.NewRecorder()}
		outer.Header().Set("Content-Encoding", "gzip")
		m.Serve(plain, outer, request("GET", "/"))
		expect(t, m, true, routes{"GET /": {Begun: 1, Good: 1}})
	})

	t.Run("in a long stream", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			m := New()
			serveStub(m, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				plain.ServeHTTP(w, r)
				time.Sleep(streamTime)
				flush(w)
			}), request("GET", "/"))
			expect(t, m, true, routes{"GET /": {Begun: 1, Good: 1}})
		})
	})
}

// BenchmarkCodingCheck decodes a list of the largest size that is checked whole.
func BenchmarkCodingCheck(b *testing.B) {
	var list strings.Builder
	for id := range 6000 {
		list.WriteString(`{"id":` + strconv.Itoa(id*id*7919) + `,"title":"The title of a book","lent":false},`)
	}
	body := []byte(compressed("gzip", list.String()))
	for b.Loop() {
		decodeGzip(body)
	}
	b.ReportMetric(float64(len(body)), "encoded-bytes")
}
