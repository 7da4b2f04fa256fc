//go:build unix

package restart

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/traffic"
)

// A loadClient opens a connection to addr, and returns a function that sends one request on it.
type loadClient func(b *testing.B, addr, method string) (send func() error)

func ordinaryClient(b *testing.B, addr, method string) func() error {
	client := &http.Client{Transport: &http.Transport{}}
	b.Cleanup(client.CloseIdleConnections)
	return func() error {
		var body io.Reader
		if method == http.MethodPost {
			body = strings.NewReader("body")
		}
		r, _ := http.NewRequest(method, "http://"+addr+"/api/users/42", body)
		resp, err := client.Do(r)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		_, err = io.Copy(io.Discard, resp.Body)
		return err
	}
}

// minimalClient neither builds requests nor parses responses, so that most of the time is the server's.
func minimalClient(b *testing.B, addr, method string) func() error {
	conn, end := dial(b, addr), "\r\n"
	conn.SetDeadline(time.Time{})
	if method == http.MethodPost {
		end = "Content-Length: 4\r\n\r\nbody"
	}
	out, in := []byte(method+" /api/users/42 HTTP/1.1\r\nHost: a\r\nUser-Agent: bench/1.0\r\n"+end), make([]byte, 512)
	return func() error {
		_, err := conn.Write(out)
		if err == nil {
			_, err = conn.Read(in) // the response is one segment
		}
		return err
	}
}

// BenchmarkMeterThroughput reports the throughput over loopback with the Meter as a share of that without it: the
// median over pairs of short rounds, whose order alternates. The control has a disabled Meter on both sides, and
// shows the noise.
func BenchmarkMeterThroughput(b *testing.B) {
	for _, c := range []struct {
		name, method string
		client       loadClient
		on           bool
	}{
		{"control", "GET", ordinaryClient, false},
		{"GET", "GET", ordinaryClient, true}, {"POST", "POST", ordinaryClient, true},
		{"minimal-GET", "GET", minimalClient, true}, {"minimal-POST", "POST", minimalClient, true},
	} {
		b.Run(c.name, func(b *testing.B) {
			rounds := [2]func(){loadRound(b, c.client, c.method, false), loadRound(b, c.client, c.method, c.on)}
			var byWall, byCPU []float64
			for b.Loop() {
				var wall, cpu [2]float64
				for _, i := range []int{len(byWall) % 2, 1 - len(byWall)%2} {
					used, began := traffic.ReadUsage().CPU, time.Now()
					rounds[i]()
					wall[i], cpu[i] = time.Since(began).Seconds(), (traffic.ReadUsage().CPU - used).Seconds()
				}
				byWall, byCPU = append(byWall, wall[0]/wall[1]), append(byCPU, cpu[0]/cpu[1])
			}
			slices.Sort(byWall)
			slices.Sort(byCPU)
			b.ReportMetric(byWall[len(byWall)/2], "on/off")
			b.ReportMetric(byCPU[len(byCPU)/2], "on/off-per-CPU-second")
		})
	}
}

// loadRound starts an attached server, and returns a function that sends 1,600 requests on 16 connections.
func loadRound(b *testing.B, client loadClient, method string, on bool) func() {
	s, addr := local(b, Config{}, func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		io.WriteString(w, "ok")
	})
	if !on {
		s.meter.Disable()
	}
	var senders [16]func() error
	for i := range senders {
		senders[i] = client(b, addr, method)
	}
	return func() {
		ended := make(chan error)
		for _, send := range senders {
			go func() {
				var err error
				for i := 0; i < 100 && err == nil; i++ {
					err = send()
				}
				ended <- err
			}()
		}
		for range senders {
			if err := <-ended; err != nil {
				b.Fatal(err)
			}
		}
		s.meter.Take()
	}
}
