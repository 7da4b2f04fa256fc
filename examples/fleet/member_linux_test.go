package main

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
)

// A member is a server of a fleet, with methods for tests.
type member struct {
	*server
	host *servertest.Server // runs its processes
	f    *fleet
}

// start starts the installed binary, without waiting until it serves.
func (m *member) start() {
	m.f.t.Helper()
	cmd := m.host.Command(m.binary())
	cmd.Env = append(cmd.Env, m.environment()...)
	m.host.Start(cmd)
}

// boot starts the member, and waits until it responds.
func (m *member) boot() *member {
	m.f.t.Helper()
	m.start()
	m.f.await(func(ctx context.Context) error { _, err := m.version(ctx); return err })
	return m
}

// signal sends sig to the server and to its watchdog, if any.
func (m *member) signal(sig syscall.Signal) {
	for _, pid := range m.host.Processes() {
		syscall.Kill(pid, sig) // it may have exited meanwhile
	}
}

// terminate stops the member gracefully, as scaling in does.
func (m *member) terminate() {
	m.f.t.Helper()
	m.host.Stop()
}

// crash simulates the loss of the machine, so no watchdog survives to restart the server.
func (m *member) crash() {
	m.f.t.Helper()
	m.signal(syscall.SIGSTOP)
	m.host.Kill()
}

func (m *member) ended(context.Context) error {
	return want(len(m.host.Processes()) == 0, "%s has not ended", m.ID)
}

// inject injects a fault into a version of the member, until cure is called.
func (m *member) inject(t fileFault, version string) (cure func()) {
	m.f.t.Helper()
	path := filepath.Join(m.dir, t.file(version))
	check(m.f.t, os.WriteFile(path, nil, 0o644))
	return func() { check(m.f.t, os.Remove(path)) }
}

// logged counts how often the log has a text.
func (m *member) logged(text string) int {
	return strings.Count(m.host.ServerLog(), text)
}

func (m *member) awaitLog(text string) {
	m.f.t.Helper()
	m.f.await(func(context.Context) error { return want(m.logged(text) > 0, "%s has not logged %q", m.ID, text) })
}

// starts counts how often a version has begun to serve.
func (m *member) starts(version string) int { return m.logged(" version=" + version + " pid=") }

// serves waits until the member runs a version, is healthy, and takes an order.
func (m *member) serves(version string) {
	m.f.t.Helper()
	m.f.await(func(ctx context.Context) error {
		got, err := m.version(ctx)
		if err := errors.Join(err, want(got == version, "%s runs %q, want %s", m.ID, got, version)); err != nil {
			return err
		}
		return errors.Join(m.health(ctx), order(ctx, m.addr))
	})
}

// awaitOutOfService waits until the member runs a version and answers 503 to its load balancer.
func (m *member) awaitOutOfService(version string) {
	m.f.t.Helper()
	m.f.await(func(ctx context.Context) error {
		var no *show.StatusError
		err := m.health(ctx)
		got, _ := m.version(ctx)
		return want(errors.As(err, &no) && no.Code == http.StatusServiceUnavailable && got == version,
			"%s runs %q, and its health is %v; want %s and 503", m.ID, got, err, version)
	})
}
