package upgradetest

import (
	"fmt"
)

// A standalone is the deployment of one server.
type standalone struct{ *rehearser }

func (s standalone) start() error {
	s.server.start()
	return s.server.awaitStart(callTimeout, s.send)
}

// send sends the user's test request to the server.
func (s standalone) send() error { return s.request(s.server.Context(), s.server, callTimeout) }

// upgrade installs the new version under traffic, and inspects the resulting status.
func (s standalone) upgrade() error {
	if err := s.watch(append([]string{"--yes", s.release}, s.upgradeFlags...)...); err != nil {
		return err
	}
	status, err := s.server.status()
	if err != nil {
		return err
	}
	return s.noteUpgrade(status)
}

func (s standalone) rollBack() error {
	return s.watch(append([]string{"rollback", "--yes", "--watch"}, s.rollbackFlags...)...)
}

// watch runs, under traffic, an upgrade command that blocks until its upgrade or rollback ends.
func (s standalone) watch(args ...string) error {
	return s.underTraffic(s.send, func() error {
		_, err := s.server.command(append(args, "--timeout", commandTimeout.String())...)
		if err != nil && reportsLostServer(err.Error()) {
			err = fmt.Errorf("%w\nThe command has lost the server. Both versions must use the same upgrade directory", err)
		}
		return err
	})
}

// verify calls the user's Check function after the named step. A standalone server counts as its own leader.
func (s standalone) verify(step string) error { return s.check(step, s.server, s.server) }

// explain returns the advice for a failed step unchanged. Only a cluster has more to add.
func (standalone) explain(_ string, _ error, advice string) string { return advice }
