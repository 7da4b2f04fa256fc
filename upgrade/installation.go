package upgrade

import (
	"cmp"
	"os"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/events"
)

// nameSender wraps the Ended and Notify hooks so that each event names the server, cluster or fleet that sends it.
func (c *Config) nameSender(store tracking.Store) {
	i := &events.Installation{
		Name:       plaintext.Value(os.Getenv(binfile.Variable(c.Started.Identity.Product, "INSTALLATION"))),
		BinaryPath: c.Started.Program.Path, Cluster: c.Cluster, Store: store,
	}
	if c.Fleet != nil {
		i.Fleet = cmp.Or(c.Started.ensureGuard().Journal.Now().Fleet.Name, "fleet")
	}
	c.Ended, c.Notify = i.Ended(c.Ended), i.Notify(c.Notify)
}
