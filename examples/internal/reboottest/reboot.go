// Package reboottest simulates the reboots of machines that all run "upgrade drain" at the same time, and checks that
// they take turns. A reboot only stops and starts the member's process.
package reboottest

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

// patience limits each wait. Only a hang reaches it.
const patience = 3 * time.Minute

// A Machine runs one member. All its functions are called on the goroutine of the test.
type Machine struct {
	Name      string
	HealthURL string

	MayStop func() bool  // reports whether the machine has been asked to reboot
	Request func() error // sends a client's request directly to the member
	Stop    func()       // sends SIGTERM, and waits until the member has exited
	Start   func()       // starts the member, without waiting until it serves
}

// All reboots each machine as soon as it may stop, and keeps its member down for the given time. It returns when the
// last member is healthy again.
//
// The test fails if a drained member passes its health check or refuses a request, or if two members are drained or
// down at once.
func All(t testing.TB, down time.Duration, machines ...*Machine) {
	t.Helper()

	waiting := slices.Clone(machines)
	for len(waiting) > 0 {
		next := -1
		await(t, "a machine may stop", func() bool {
			next = slices.IndexFunc(waiting, func(m *Machine) bool { return m.MayStop() })
			return next >= 0
		})

		m := waiting[next]
		waiting = slices.Delete(waiting, next, next+1)
		m.reboot(t, down, waiting)
	}
}

// reboot takes m through its reboot, during which the waiting machines must stay in service.
func (m *Machine) reboot(t testing.TB, down time.Duration, waiting []*Machine) {
	t.Helper()

	if !m.isDrained() {
		t.Fatalf("%s may stop, but its health route does not report a drain", m.Name)
	}
	if err := m.Request(); err != nil {
		t.Fatalf("%s is drained, and has failed a request: %v", m.Name, err)
	}

	m.Stop()
	bootsAt := time.Now().Add(down)
	await(t, m.Name+" boots", func() bool {
		if other := firstOutOfService(waiting); other != nil {
			t.Fatalf("%s is drained while %s is down", other.Name, m.Name)
		}
		return time.Now().After(bootsAt)
	})

	m.Start()
	await(t, m.Name+" is healthy", func() bool {
		other := firstOutOfService(waiting) // asked first, because it may rightly be drained once m is healthy
		status, _ := m.health()

		healthy := status == http.StatusOK
		if other != nil && !healthy {
			t.Fatalf("%s is drained before %s is healthy", other.Name, m.Name)
		}
		return healthy
	})
}

// firstOutOfService returns a machine that is drained or may stop, or nil.
func firstOutOfService(machines []*Machine) *Machine {
	for _, m := range machines {
		if m.MayStop() || m.isDrained() {
			return m
		}
	}
	return nil
}

func (m *Machine) isDrained() bool {
	status, word := m.health()
	return status == http.StatusServiceUnavailable && word == "draining"
}

var client = &http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}

// health returns the response of the health route. The status is 0 if there is none.
func (m *Machine) health() (status int, word string) {
	res, err := client.Get(m.HealthURL)
	if err != nil {
		return 0, ""
	}
	defer res.Body.Close()

	body, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, ""
	}
	return res.StatusCode, strings.TrimSpace(string(body))
}

func await(t testing.TB, what string, done func() bool) {
	t.Helper()

	deadline := time.Now().Add(patience)
	for !done() {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
		time.Sleep(50 * time.Millisecond)
	}
}
