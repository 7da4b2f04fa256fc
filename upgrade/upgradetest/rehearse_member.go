package upgradetest

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A member is one installation in a rehearsal. A standalone server is the only member.
type member struct {
	*servertest.Server
	name      string   // the value of {member}
	id        string   // its ID in the status, once it has started; it may differ from name
	args, env []string // with the placeholders replaced
	running   bool     // it was started, and not stopped
}

var (
	errExited  = errors.New("the server has exited; its last output follows")
	errCrashed = errors.New("the server has crashed, although its watchdog may restart it")
)

func (m *member) start() {
	m.Start(m.Command(m.Tool, m.args...))
	m.running = true
}

func (m *member) stop() {
	m.Stop()
	m.running = false
}

// exited reports whether the server has exited unexpectedly. It polls, since a process is briefly invisible during
// exec.
func (m *member) exited() bool {
	return m.running && !servertest.Poll(2*time.Second, func() bool { return len(m.Processes()) > 0 })
}

// awaitStart waits until the server answers upgrade commands, and ready succeeds.
func (m *member) awaitStart(timeout time.Duration, ready func() error) (err error) {
	servertest.Poll(timeout, func() bool {
		var status api.Status
		status, err = m.status()
		if path := status.ProgramPath; path != "" && path != m.Tool { // the status is empty after an error
			err = fmt.Errorf("the upgrade commands reach another server, %s; use an upgrade directory in {dir}", path)
			return true
		}
		if m.exited() {
			err = errExited
			return true
		}
		if err == nil {
			m.id, err = status.ObservedBy, ready()
		}
		if err != nil {
			time.Sleep(pollInterval)
		}
		return err == nil
	})
	return err
}

// status returns the server's status. The command prints one even if its exit code reports a problem.
func (m *member) status() (status api.Status, err error) {
	out, code := m.Begin(m.Upgrade("status", "-o", "json", "--timeout", "10s"))()

	// Skip to the first brace, because the application may log before it calls New.
	err = json.NewDecoder(strings.NewReader(out[max(0, strings.Index(out, "{\n")):])).Decode(&status)
	if code != 0 && status.ObservedBy == "" {
		return api.Status{}, fmt.Errorf("\"upgrade status\" exited with code %d:\n%s", code, out)
	}
	if err != nil {
		return status, fmt.Errorf("read the output of \"upgrade status\": %w:\n%s", err, out)
	}
	return status, nil
}

// command runs an upgrade command of the installed binary. The error quotes the complete output.
func (m *member) command(args ...string) (string, error) {
	out, code := m.Begin(m.Upgrade(args...))()
	if code != 0 {
		return "", fmt.Errorf("\"upgrade %s\" exited with code %d:\n%s", strings.Join(args, " "), code, out)
	}
	return out, nil
}
