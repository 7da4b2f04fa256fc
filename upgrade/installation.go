package upgrade

import (
	"cmp"
	"os"
	"strings"

	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
)

// installation returns the wrapper for the Ended and Notify hooks, which makes each event name the server, cluster or
// fleet that sends it.
func (c *Config) installation(store tracking.Store) *events.Installation {
	variable := binfile.Variable(c.Started.Identity.Product, "INSTALLATION")
	sender := &events.Installation{
		Name:       strings.TrimSpace(os.Getenv(variable)),
		BinaryPath: c.Started.Program.Path,
		Cluster:    c.Cluster,
		Store:      store,
	}
	if c.Fleet != nil {
		saved := c.Started.ensureGuard().Journal.Now().Fleet
		sender.Fleet = cmp.Or(saved.Name, "fleet")
	}
	return sender
}
