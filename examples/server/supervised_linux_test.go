package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/systemdtest"
	"github.com/leaderlast/leaderlast/tracking"
	upgradeapi "github.com/leaderlast/leaderlast/upgrade/api"
)

// A supervised is a server in a container, with a supervisor that restarts it.
type supervised struct {
	*kvd
	m           *systemdtest.Machine
	start, stop string // commands; stop returns when the server has ended
	resetStarts string // command that resets the supervisor's count of starts, if it has one
}

// supervisedFaults returns the faults to test under each supervisor.
func supervisedFaults() []faults.Kind {
	return []faults.Kind{faults.ExitsAtOnce, faults.Hangs, faults.ExitsClean}
}

// testFailures tests a supervised server after its upgrade to 1.1.0, with faulty releases and with a stop during a
// request.
func (s *supervised) testFailures(ways ...faults.Kind) {
	s.t.Helper()
	for n, way := range ways {
		s.expectRollback(build{version: "1.2.0", fault: way}, uint64(3+n), "1.1.0")
	}
	s.stopsGracefully()
	s.m.Must(s.start)
	s.serving("1.1.0")
}

// checkResult returns the result of the check id.
func (s *supervised) checkResult(id string) upgradeapi.Check {
	s.t.Helper()
	r, err := s.client().Check(s.t.Context(), upgradeapi.CheckOptions{})
	if err != nil {
		s.t.Fatal(err)
	}
	for _, c := range r.Checks {
		if c.ID == id {
			return c
		}
	}
	s.t.Fatalf("not judged: %+v", r.Checks)
	panic("unreachable")
}

// run stages a release and starts it, and returns how that ended.
func (s *supervised) run(archive []byte) upgradeEnd {
	s.t.Helper()
	s.upload("system/upgrade/stage", archive).ok(s.t, http.StatusCreated)
	s.do(http.MethodPost, "system/upgrade/run", nil).ok(s.t, http.StatusAccepted)
	return s.ends()
}

// ends follows a run until it is over.
func (s *supervised) ends() upgradeEnd {
	s.t.Helper()
	events := s.watch()
	last := events[len(events)-1].Status
	end := upgradeEnd{status: last.Status}
	if last.Run != nil && last.Run.Reason != nil {
		end.reason = *last.Run.Reason
	}
	if last.FinalState != nil {
		end.text = *last.FinalState
	}
	return end
}

type upgradeEnd struct{ status, reason, text string }

func (s *supervised) installs(version string, counter uint64) {
	s.t.Helper()
	if end := s.run(packed(s.t, version, counter, s.key, nil)); end.status != string(tracking.Finished) {
		s.t.Fatalf("the upgrade to %s: %+v", version, end)
	}
	s.serving(version)
}

// expectRollback installs a faulty release, and checks that it is rolled back.
func (s *supervised) expectRollback(bad build, counter uint64, want string) {
	s.t.Helper()
	s.expectArchiveRollback(string(bad.fault), packedAs(s.t, bad, counter, s.key, nil), want)
}

func (s *supervised) expectArchiveRollback(what string, archive []byte, want string) {
	s.t.Helper()
	if end := s.run(archive); end.status != string(tracking.Failed) || end.reason != "PutBack" {
		s.t.Errorf("%s: %+v", what, end)
	}
	s.serving(want)
	s.do(http.MethodDelete, "system/upgrade/stage", nil)
	if s.resetStarts != "" {
		s.m.Must(s.resetStarts)
	}
}

// serving waits until a version serves.
func (s *supervised) serving(version string) {
	s.t.Helper()
	for limit := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		got, err := s.try(s.t.Context(), http.MethodGet, "info", nil)
		if err == nil && got.status == http.StatusOK {
			if now := s.info().Version; now != version {
				s.t.Fatalf("%s serves, want %s", now, version)
			}
			return
		}
		if time.Now().After(limit) {
			s.t.Fatalf("nobody serves: %v", err)
		}
	}
}

// stopsGracefully stops the server in the middle of a request body, and checks that the request still completes.
func (s *supervised) stopsGracefully() {
	s.t.Helper()
	body, rest := io.Pipe()
	answered := make(chan error, 1)
	go func() {
		// With this header the first write returns only once the handler reads the body.
		got, err := s.try(context.WithoutCancel(s.t.Context()), http.MethodPut, "kv/slow", body,
			"Expect", "100-continue")
		if err == nil && got.status != http.StatusOK {
			err = fmt.Errorf("status %d: %s", got.status, got.body)
		}
		answered <- err
	}()
	if _, err := rest.Write([]byte("half ")); err != nil {
		s.t.Fatal(err)
	}
	stopped := make(chan error, 1)
	go func() {
		out, err := s.m.Run(s.stop)
		if err != nil {
			err = fmt.Errorf("%w: %s", err, out)
		}
		stopped <- err
	}()
	for s.listens() { // wait until the shutdown has begun
		time.Sleep(10 * time.Millisecond)
	}
	if _, err := rest.Write([]byte("whole")); err != nil {
		s.t.Error(err)
	}
	rest.Close()
	if err := <-answered; err != nil {
		s.t.Errorf("a request in flight when the server was stopped: %v", err)
	}
	if err := <-stopped; err != nil {
		s.t.Errorf("%s: %v", s.stop, err)
	}
}

func (s *supervised) listens() bool {
	c, err := s.m.Dial(s.t.Context(), "tcp", "127.0.0.1:8092")
	if err == nil {
		c.Close()
	}
	return err == nil
}
