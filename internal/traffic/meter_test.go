package traffic

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

type routes = map[string]Counts

// expect takes a Sample, and compares its numbers of requests.
func expect(t *testing.T, m *Meter, reached bool, want routes) {
	t.Helper()
	s := m.Take()
	if got := numbers(s); !maps.Equal(got, want) || s.Reached != reached {
		t.Errorf("reached %v, %+v; want %v, %+v", s.Reached, got, reached, want)
	}
}

func numbers(s Sample) routes {
	all := routes{}
	for name, c := range s.Routes {
		all[name] = Counts{Begun: c.Begun, Good: c.Good, Rejected: c.Rejected, Unauthorized: c.Unauthorized,
			Failed: c.Failed, Open: c.Open}
	}
	return all
}

var errJob = errors.New("the job failed")

func TestOnlyGoodResultsCreateRoutes(t *testing.T) {
	m := New()
	m.Request("job")(errJob)
	expect(t, m, true, routes{Other: {Begun: 1, Failed: 1}})
	done := m.Request("job")
	done(nil)
	expect(t, m, true, routes{"job": {Begun: 1, Good: 1}})

	hanging := m.Request("job")
	done(errJob) // a second call ends neither its own request nor a later one
	expect(t, m, true, routes{"job": {Begun: 1}})
	hanging(errJob)
	expect(t, m, true, routes{"job": {Failed: 1}})
	expect(t, m, false, nil)
}

func TestInvalidRequestIsRejected(t *testing.T) {
	m := New()
	m.Track([]string{"job"})
	m.Request("job")(fmt.Errorf("no such key: %w", fs.ErrInvalid))
	expect(t, m, true, routes{"job": {Begun: 1, Rejected: 1}})
}

func TestFirstRequestSpansSamples(t *testing.T) {
	m := New()
	done := m.Request("slow")
	expect(t, m, true, routes{Other: {Begun: 1}})
	done(nil)
	expect(t, m, true, routes{"slow": {Begun: 1, Good: 1}})
	m.Request("unknown")(errJob)
	expect(t, m, true, routes{Other: {Failed: 1}}) // so the sums of Other match again
}

func TestFullTable(t *testing.T) {
	m := New()
	names := []string{Other}
	for i := range MaxRoutes {
		names = append(names, fmt.Sprint("job", i))
	}
	m.Track(append(names, "extra"))
	m.Request("job3")(errJob)
	m.Request("extra")(nil)
	expect(t, m, true, routes{"job3": {Begun: 1, Failed: 1}, Other: {Begun: 1, Good: 1}})
	if !m.Take().Full {
		t.Error("the Sample does not say that the table is full")
	}
	m.Merge(map[string]string{"job3": Other})
	m.Request("job3")(errJob)
	m.Request("extra")(nil)
	expect(t, m, true, routes{"extra": {Begun: 1, Good: 1}, Other: {Begun: 1, Failed: 1}})
}

func TestNewRouteReportsItsEarlierFailures(t *testing.T) {
	m := New()
	m.Request("cold")(errJob)
	m.Request("cold")(nil)
	m.Request("warm")(nil)
	if s := m.Take(); !s.Routes["cold"].Missed || s.Routes["warm"].Missed {
		t.Errorf("%+v", s.Routes)
	}
}

func TestDisabledAndNilMeters(t *testing.T) {
	disabled := New()
	disabled.Request("job")(nil)
	disabled.LostPort()
	for _, m := range []*Meter{nil, disabled} {
		m.Disable()
		m.Track([]string{"job"})
		m.Request("job")(nil)
		m.Merge(map[string]string{"job": Other})
		m.Watch(PreviousBinary, []string{"job"})
		m.AddConnections(1)
		m.Drop(TLS)
		real := &stubWriter{}
		m.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if w != http.ResponseWriter(real) {
				t.Errorf("the handler got a %T", w)
			}
		}), real, request("GET", "/"))
		if diff := cmp.Diff(Sample{}, m.Take(), cmp.AllowUnexported(Sample{})); diff != "" {
			t.Error(diff)
		}
	}
}

func TestLatency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New()
		for _, r := range []struct {
			latency time.Duration
			err     error
		}{{990 * time.Millisecond, nil}, {0, nil}, {time.Hour, errJob}} {
			done := m.Request("job")
			time.Sleep(r.latency)
			done(r.err)
		}
		c := m.Take().Routes["job"]
		mean := Exp(c.LogLatency / float64(c.Good)).Round(time.Millisecond)
		if mean != 90*time.Millisecond || c.Slowest != 990*time.Millisecond {
			t.Errorf("mean %v, %+v", mean, c)
		}
		m.Request("job")(nil)
		if c := m.Take().Routes["job"]; c.Slowest != 0 {
			t.Errorf("the next Sample has %+v", c)
		}
	})
}

func TestConcurrentRequestsAddUp(t *testing.T) {
	const workers, each = 8, 2000
	m := New()
	var running sync.WaitGroup
	for range workers {
		running.Go(func() {
			for i := range each {
				m.Request(fmt.Sprint("job", i%250))([]error{nil, nil, errJob, nil}[i/250%4])
			}
		})
	}
	ended := make(chan struct{})
	go func() { running.Wait(); close(ended) }()
	var sum Counts
	for last := false; !last; runtime.Gosched() {
		select {
		case <-ended:
			last = true
		default:
		}
		for name, c := range m.Take().Routes {
			if sum.Add(c); c.Begun < 0 || c.Good == 0 && c.LogLatency != 0 {
				t.Errorf("%s: %+v", name, c)
			}
		}
	}
	// Other may have reported the first requests of a route before they moved.
	moved := m.tables[0].Load().other.begun.Load()
	if sum.Begun+moved != workers*each || sum.Ended() != workers*each || sum.Failed != workers*each/4 {
		t.Errorf("%+v", sum)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	tiertest.Slow(t)
	heap := func() int64 { runtime.GC(); return ReadUsage().Heap }
	m, random, before := New(), rand.New(rand.NewPCG(1, 2)), heap()
	word := func() string {
		return string([]byte{'a' + byte(random.IntN(26)), 'a' + byte(random.IntN(26)), 'a' + byte(random.IntN(26))})
	}
	for i := range 50000 {
		tail := ""
		if i < 2*MaxRoutes { // the table would keep these alive, if it kept parts of them
			tail = strings.Repeat("x", 1<<18)
		}
		m.Serve(status(200), &stubWriter{}, request(word()+tail, "/"+word()+"/"+word()+"/"+tail))
		m.Request(word() + tail)(nil)
	}
	if grown := heap() - before; grown > 400<<10 {
		t.Errorf("the heap has grown by %d bytes", grown)
	}
	if n := len(m.Take().Routes); n != MaxRoutes+1 {
		t.Errorf("%d routes with Other", n)
	}
}

func FuzzNamesSurviveJSON(f *testing.F) {
	f.Add("GET", "/caf\xe9/x")
	f.Add("G\xffT", "/a/é")
	f.Add("GET", strings.Repeat("/a", 50))
	f.Add("PUT", "x"+strings.Repeat("é", maxName))
	f.Add(strings.Repeat("M", 16), strings.Repeat("/"+strings.Repeat("abc-", maxSegment/4), 4))
	f.Fuzz(func(t *testing.T, method, path string) {
		if method == "" {
			return
		}
		run := func(m *Meter, err error) []string {
			m.Request(path)(err)
			p, r := m.begin(method, path), map[bool]result{true: good, false: failed}[err == nil]
			p.end(r, "", 0)
			return slices.Sorted(maps.Keys(m.Take().Routes))
		}
		names := run(New(), nil)
		var stored []string
		text, _ := json.Marshal(names)
		if err := json.Unmarshal(text, &stored); err != nil {
			t.Fatal(err)
		}
		next := New()
		next.Track(stored)
		got := run(next, errJob)
		tooLong := func(name string) bool { return len(name) > maxName }
		if !slices.Equal(got, stored) || slices.ContainsFunc(got, tooLong) {
			t.Errorf("%q, stored as %q, then %q", names, stored, got)
		}
	})
}
