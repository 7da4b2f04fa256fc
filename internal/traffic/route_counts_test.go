package traffic

import (
	"net/http"
	"testing"
	"unsafe"

	"github.com/leaderlast/leaderlast/internal/limits"
)

const events = "GET /events"

// subscribe begins a stream, and returns a function that ends it.
func subscribe(m *Meter) (end func(abort bool)) {
	begun, aborts, ended := make(chan struct{}), make(chan bool), make(chan struct{})
	go func() {
		defer close(ended)
		defer func() { recover() }()
		m.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.(http.Flusher).Flush()
			if close(begun); <-aborts {
				panic(http.ErrAbortHandler)
			}
		}), &stubWriter{}, request("GET", "/events"))
	}()
	<-begun
	return func(abort bool) { aborts <- abort; <-ended }
}

func TestOpenStreamIsInEverySample(t *testing.T) {
	m := New()
	end := subscribe(m)
	expect(t, m, true, routes{events: {Begun: 1, Good: 1, Open: 1}})
	expect(t, m, true, routes{events: {Open: 1}})
	m.Merge(map[string]string{events: "GET /*"})
	expect(t, m, true, routes{"GET /*": {Open: 1}})
	end(false)
	expect(t, m, false, nil)
}

func TestStreamsThatAreAllAbortedStopSucceeding(t *testing.T) {
	for _, life := range []int{0, 1, 3, limits.LastingSeconds - 1} {
		m := New()
		var open []func(bool)
		for second := range 30 {
			if open = append(open, subscribe(m)); second >= life {
				open[0](true)
				open = open[1:]
			}
			if c := m.Take().Routes[events]; c.Works() != (second < life) || c.Begun != 1 {
				t.Errorf("streams of %d s, in second %d: %+v", life, second, c)
			}
		}
		for _, end := range open {
			end(true)
		}
	}
}

// A client that can make the server abort its own streams must not hide those of others.
func TestAbortsDoNotHideOtherStreams(t *testing.T) {
	m := New()
	end := subscribe(m)
	for range limits.LastingSeconds {
		m.Take()
	}
	subscribe(m)(true)
	expect(t, m, true, routes{events: {Begun: 1, Failed: 1, Open: 1}})
	end(false)
	m.Take()

	end = subscribe(m)
	subscribe(m)(true)
	expect(t, m, true, routes{events: {Begun: 2, Failed: 1}})
	end(false)
	expect(t, m, true, routes{events: {Good: 1}})
}

func TestDrainMayAbortStreams(t *testing.T) {
	m := New()
	end := subscribe(m)
	m.SetDraining(true)
	end(true)
	expect(t, m, true, routes{events: {Begun: 1, Good: 1}})
}

func TestRouteFillsCacheLines(t *testing.T) {
	if unsafe.Sizeof(uintptr(0)) == 8 && (unsafe.Sizeof(route{})%64 != 0 || unsafe.Offsetof(route{}.streams) != 64) {
		t.Errorf("%d bytes, of which %d are shared", unsafe.Sizeof(route{}), unsafe.Offsetof(route{}.streams))
	}
}

// Streams are withheld for a number of samples, so a caller that slept meanwhile would withhold them for longer.
func TestMeterStaysActiveWhileStreamsAreWithheld(t *testing.T) {
	m := New()
	subscribe(m)(true)
	for second := range limits.LastingSeconds + 2 {
		m.Take()
		if active := len(m.Active()) > 0; active != (second < limits.LastingSeconds) {
			t.Errorf("in second %d, active is %v", second, active)
		}
	}
}
