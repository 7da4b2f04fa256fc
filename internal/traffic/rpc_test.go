package traffic

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestMethodIsNoID(t *testing.T) {
	for _, line := range []string{
		"POST /shop.v1.OrderService/CreateCheckoutSession", "GET /shop.v1.Orders/GetX509", "POST /KeyService/Sha256",
		"POST /opentelemetry.proto.collector.trace.v1.TraceService/Export", "POST /twirp/shop.v20240101.Orders/get",
	} {
		_, path, _ := strings.Cut(line, " ")
		service, _ := cutLast(path, '/')
		for _, pattern := range []string{"/", service + "/", "POST " + service + "/{method}", "POST " + service + "/{rest...}"} {
			mux := http.NewServeMux()
			mux.Handle(pattern, status(200))
			m := New()
			send(m, mux, line)
			s := send(m, mux, line)
			if s.Routes[Other].Rejected == 0 && (onlyRoute(t, s) != line || len(m.tables[0].Load().routes) > 1) {
				t.Errorf("%s under %s: %+v", line, pattern, s.Routes)
			}
		}
	}
}

func TestMethodIsNotCountedOnAnotherRoute(t *testing.T) {
	const line = "POST /shop.v1.Orders/CreateCheckoutSession"
	for _, name := range []string{"POST /{topic}/{action}", "POST /*/:id", "POST /shop.v1.Orders/:id"} {
		m := New()
		m.Track([]string{name})
		if got := onlyRoute(t, send(m, status(200), line)); got != line {
			t.Errorf("counted as %q", got)
		}
	}
}

func TestIDOfAViewMatchesLongNames(t *testing.T) {
	for line, name := range map[string]string{
		"POST /shop.v1.OrderService/CreateCheckoutSession":                 "POST /shop.v1.OrderService/:id",
		"POST /opentelemetry.proto.collector.trace.v1.TraceService/Export": "POST /:id/Export",
	} {
		m := New()
		m.Watch(PreviousBinary, []string{name})
		if got := onlyRoute(t, send(m, status(200), line).In(PreviousBinary)); got != name {
			t.Errorf("%s is %q", line, got)
		}
	}
}

func TestDeadlines(t *testing.T) {
	for _, c := range []struct {
		header, steps string // a wait takes 950 ms; a number is a gRPC status
		fails         bool
	}{
		{"", "flush leave 4", true},
		{"Grpc-Timeout=1S", "flush wait leave", true},
		{"Grpc-Timeout=1000m", "flush wait leave 1", true},
		{"Grpc-Timeout=900000u", "wait flush leave 13", true},
		{"Grpc-Timeout=1H", "message flush wait 4", true},
		{"Connect-Timeout-Ms=900", "connect wait message flush", true},
		{"Connect-Timeout-Ms=900", "connect wait leave message flush", true},
		{"Grpc-Timeout=900m", "wait leave", true},

		{"Grpc-Timeout=1S", "wait message flush 0", false},
		{"Grpc-Timeout=1S", "message flush wait leave 4", false},
		{"Grpc-Timeout=900m", "message flush wait 4", false},
		{"Grpc-Timeout=99999999H", "flush wait leave 2", false},
		{"Grpc-Timeout=S", "wait flush leave", false},
		{"Grpc-Timeout=11", "wait flush leave", false},
		{"", "flush wait leave 1", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, leave := context.WithCancel(t.Context())
			m, r := New(), request("POST", "/a.B/C").WithContext(ctx)
			key, value, _ := strings.Cut(c.header, "=")
			r.Header.Set(key, value)
			m.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				header := w.Header()
				clear(r.Header) // the handler owns the request
				for step := range strings.FieldsSeq(c.steps) {
					switch step {
					case "flush":
						w.(http.Flusher).Flush()
					case "wait":
						time.Sleep(950 * time.Millisecond)
					case "connect":
						header.Set("Content-Type", "application/connect+proto")
					case "leave":
						leave()
					case "message":
						w.Write(make([]byte, frameHeader))
					default:
						header.Set("Grpc-Status", step)
					}
				}
			}), &stubWriter{}, r)
			s := m.Take()
			if got := s.Routes[onlyRoute(t, s)]; got.Ended() != 1 || (got.Failed == 1) != c.fails {
				t.Errorf("%+v: %+v", c, got)
			}
		})
	}
}
