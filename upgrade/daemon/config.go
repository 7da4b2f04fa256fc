package daemon

import (
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A Config describes your server. Product and Version are required, and either Keys or
// Upgrade.AllowUnsigned.
type Config struct {
	Product string // as in the manifest of its archives
	Version string // of this program
	Variant string // of the build, as in bin/<os>/<arch>/<variant>; "" for the plain one

	// Keys may sign releases. Each is the text of a minisign public key (RW...), or the
	// name of a file with one. A file that does not exist is skipped with a warning, if enough keys remain.
	Keys []string

	// Feed is the URL or directory in which new releases are published: see upgrade.Config.Feed.
	// The server only tells of them until an operator says otherwise.
	Feed string

	// Dir is the directory for archives, the record of upgrades, and the socket of the
	// operator's commands. Only the user of the server can enter it. If it is empty, it
	// is the directory that the environment names, in HELLO_DIR for the product hello, or
	// else hello-upgrades in the working directory.
	Dir string

	// Fleet makes this server one of equal ones that share a database, and come and go: see package
	// sqlcluster. Set it before you call Started.NoWayBack. Upgrade has MemberID and MinAvailable.
	Fleet upgrade.Fleet

	// HealthDelay is how long the handler of Health answers 503 before a restart or the end; 3 s if
	// zero, and none if negative. Nothing waits unless Health was called.
	HealthDelay time.Duration

	// Data names your data, if its Path is set. They are copied before a new version
	// opens them. Set its Check too: it decides whether a version that comes back gets the
	// copy. Open them once Boot has returned, and close them in a stop.
	Data datacopy.Config

	// Upgrade has all settings of the engine. Fields that are nil or zero get values for
	// a server that is alone. Its Stop is called after the stops of Add and OnStop, and only
	// before a restart.
	Upgrade upgrade.Config

	// Restart says how long a restart may make clients wait. Its CloseAfter is the policy for
	// connections that never end.
	Restart restart.Config

	// HandOver, if set, starts each new binary beside the old one, which then finishes its sessions and jobs for up to
	// HandOver.Linger. Two processes must be able to run at the same time: see docs/hand-over.md. The old process calls
	// Upgrade.Stop last, unless HandOver has a Stop or Release of its own.
	HandOver *restart.HandOverConfig

	// SyncTimeout is how long clients may wait at a start until this member has what the
	// other members of its cluster have; 10 s if zero. After that it serves what it has, and
	// logs that. With a negative value it does not wait.
	SyncTimeout time.Duration

	// Serving, if set, is called once clients are accepted. An error ends the server.
	Serving func() error

	// ShutdownTimeout is how long the stops may take together when the server ends; 10 s if
	// zero. Before a restart they have Upgrade.StopTimeout, which is 20 s if zero.
	ShutdownTimeout time.Duration
}
