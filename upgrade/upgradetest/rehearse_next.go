package upgradetest

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// nextRelease checks that the new version can itself be upgraded: it installs another release, up to the start of that
// release's trial. If the user supplied a signed archive, its key is unavailable, so that archive is only staged and
// checked again.
func (h *rehearser) nextRelease() error {
	next, installs := h.release, h.identity.Product != ""
	if installs {
		next = h.packNext()
	}
	stage := []string{"stage", "--yes", next, "--timeout", commandTimeout.String()}
	for _, args := range [][]string{{"unstage", "--yes"}, stage, {"check"}} {
		if _, err := h.server.command(args...); err != nil && installs {
			return fmt.Errorf("%w\nThe keys %v are throw-away keys in place of those that the old version trusts",
				err, h.signers)
		} else if err != nil {
			return err
		}
	}
	if !installs {
		return nil
	}
	before, err := h.server.status()
	if err == nil {
		_, err = h.server.command("start", "--yes")
	}
	if err != nil {
		return err
	}
	replaced := func(m api.StatusMember) bool { return m.Program != "" && m.Program != before.Members[0].Program }
	servertest.Poll(commandTimeout, func() bool {
		time.Sleep(pollInterval)
		status, unanswered := h.server.status()
		switch {
		case unanswered != nil:
			err = unanswered
			return h.server.exited()
		case status.Status == string(tracking.Failed):
			err = errors.New(*status.FinalState)
		case !slices.ContainsFunc(status.Members, replaced):
			err = fmt.Errorf("the server has not restarted within %v", commandTimeout)
			return false
		default:
			err = nil
		}
		return true
	})
	return err
}

// packNext packs the new binary with a byte appended, so that its digest differs, and returns the archive's path. It
// signs only with keys that the old version trusts, because the source may contain others, such as a developer's.
func (h *rehearser) packNext() string {
	binary, err := os.ReadFile(h.New)
	h.server.Must(err)
	var keys []archive.PrivateKey
	for _, key := range h.keys {
		if slices.Contains(h.signers, key.ID()) {
			keys = append(keys, key)
		}
	}
	return h.sign(h.tempFile("next", string(binary)+"\n"), 2, keys)
}
