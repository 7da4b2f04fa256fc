package restart

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/supervisor"
)

// openrcOptions returns a function that reads the numeric options that OpenRC's supervise-daemon stores for service.
func openrcOptions(service string) func(name string) (int, error) {
	return func(name string) (int, error) {
		if service == "" {
			return 0, errors.New("supervise-daemon has not set RC_SVCNAME to the service name")
		}
		b, err := os.ReadFile(filepath.Join("/run/openrc/options", service, name))
		if err != nil {
			return 0, err
		}
		return strconv.Atoi(strings.TrimSpace(string(b)))
	}
}

// startsForRollback is the number of starts that a crashing release needs by default to be rolled back. The last of
// them restores the previous binary.
const startsForRollback = limits.DefaultStartLimit + 1

// judgeOpenRC returns a *PolicyError if supervise-daemon may stop restarting the service before a crashing release is
// rolled back. respawn_max limits the restarts per respawn_period, or in total if no period is set.
func judgeOpenRC(service string, option func(name string) (int, error)) error {
	limit, err := option("respawn_max")
	if err != nil {
		return fmt.Errorf("respawn_max of supervise-daemon cannot be read: %w", err)
	}
	if limit == 0 {
		return nil // there is no limit
	}

	seen := fmt.Sprintf("supervise-daemon has respawn_max=%d", limit)

	// With a period, the limit applies to each period anew.
	if period, err := option("respawn_period"); err == nil && period > 0 {
		if limit >= startsForRollback {
			return nil
		}
		return respawnLimitError(service, seen+fmt.Sprintf(" in respawn_period=%d", period), limit)
	}

	// Otherwise it is a total, of which earlier restarts have used a part.
	used, _ := option("start_count")
	seen += fmt.Sprintf(", and counts for as long as the service runs: %d so far", used)
	return respawnLimitError(service, seen, limit-used)
}

// respawnLimitError returns the error for an OpenRC service that has only restartsLeft. seen describes its settings.
func respawnLimitError(service, seen string, restartsLeft int) error {
	return &supervisor.PolicyError{
		Doubtful: restartsLeft >= startsForRollback, // enough for now, but later crashes use them up
		Seen:     seen,
		Todo:     fmt.Sprintf("Set respawn_max=0 in /etc/init.d/%s, and restart the service.", service),
		Command:  shellquote.Join("sudo", "rc-service", service, "restart"),
	}
}
