// Package schedtest checks that a long loop yields to the application's requests (see package sched).
package schedtest

import (
	"io"
	"os"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/sched"
)

// Steps is the minimum number of steps that the loop under test must take.
const Steps = 32

// An App simulates an application that receives requests while a loop occupies its only processor.
type App struct {
	t        *testing.T
	client   *os.File
	steps    int
	sent     int64
	answered atomic.Int64
	lastStep time.Time // when the last step ended
}

// NewApp starts a simulated application, and sets GOMAXPROCS to 1 for the test, which must not be parallel. The test
// fails unless requests are answered after at least half of the steps.
func NewApp(t *testing.T) *App {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("sched.Yield does not poll the network on Windows")
	}
	server, client, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	h := &App{t: t, client: client, lastStep: time.Now()}
	procs, ended := runtime.GOMAXPROCS(1), make(chan struct{})
	go func() {
		defer close(ended)
		defer server.Close()
		for request := make([]byte, 1); ; h.answered.Add(1) {
			if _, err := server.Read(request); err != nil {
				return
			}
		}
	}()
	t.Cleanup(func() {
		client.Close()
		<-ended
		runtime.GOMAXPROCS(procs)
		if h.steps < Steps || h.sent < Steps/2 {
			t.Errorf("the host answered %d requests in %d steps, want %d in %d",
				h.sent, h.steps, Steps/2, Steps)
		}
	})
	return h
}

// Step sends a request if the last one was answered. Then it keeps the processor until any
// time slice is over, however slow the machine is. After Steps calls it does nothing.
func (h *App) Step() {
	if h.steps == Steps {
		return
	}
	h.steps++
	if h.answered.Load() == h.sent {
		h.sent++
		if _, err := h.client.Write([]byte{0}); err != nil {
			h.t.Error(err)
		}
	}
	until := time.Now().Add(max(sched.TimeSlice, sched.MaxBackoff*time.Since(h.lastStep)))
	for h.lastStep.Before(until) {
		h.lastStep = time.Now()
	}
}

// Read calls Step and returns one zero byte. After [Steps] steps it returns io.EOF.
func (h *App) Read(p []byte) (int, error) {
	if h.steps == Steps {
		return 0, io.EOF
	}
	h.Step()
	return copy(p, "\x00"), nil
}
