package httpserver

import (
	"net/http"
	"time"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A Config configures a [Server]. Product and Version are required, and either Keys or Upgrade.AllowUnsigned.
type Config struct {
	// Product is the product name, which must match the manifest of its release archives.
	Product string
	// Version is the version of this binary, such as "1.2.0".
	Version string
	// Variant selects the directory bin/<os>/<arch>/<variant> in an archive. It is empty for the default build.
	Variant string

	// Keys are the public keys that may sign releases. Each is the text of a minisign public key (RW...), or the name
	// of a file that contains one. A missing file is skipped with a warning, if enough keys remain.
	Keys []string

	// Feed is the URL or directory of the release feed for automatic updates. The server only announces new releases
	// until an operator sets a policy. See [upgrade.Config.Feed].
	Feed string

	// Dir is the upgrade directory, which holds archives, the upgrade state and the socket for the operator's commands.
	// Only the server's user can access it. For the product hello, the default is $HELLO_DIR, or else hello-upgrades in
	// the working directory.
	Dir string

	// Admin enables remote upgrades through the server's own port, and authorizes each request. An error refuses the
	// request, with status 401 if it wraps [httpapi.ErrUnauthenticated]. If both Admin and API.Authorize are nil, there
	// is no remote access. Local users who can access Dir need no authorization.
	Admin func(r *http.Request) error

	// API configures the HTTP API on the server's port. If its Authorize function is set, it replaces Admin and allows
	// finer permissions, such as read-only access.
	API httpapi.Config

	// Mux, if set, is where the whole API is registered. It then handles every path below its prefix that the
	// application does not, as clients of Digital Rebar Provision expect. If Mux is nil, only the upgrade routes are
	// added to the application's handler.
	Mux *http.ServeMux

	// Fleet makes this server one of several identical replicas that coordinate through a shared database: see package
	// sqlcluster. Set it before you call Started.NoWayBack. See also Upgrade.MemberID and Upgrade.MinAvailable.
	Fleet upgrade.Fleet

	// Health is the path of an optional health route for your load balancer, such as "/healthz". The route normally
	// returns 200. It returns 503 while Upgrade.Ready fails, while this binary is too old for its fleet's data, and for
	// HealthDelay before a restart or shutdown. In a cluster, it also returns 503 after a start: see SyncTimeout.
	Health string
	// HealthDelay is how long the Health route returns 503 before a restart or shutdown, so that a load balancer can
	// react. The default is 3 seconds, and a negative value disables the delay. By default, the only member of a fleet
	// restarts without it.
	HealthDelay time.Duration

	// Data, if its Path is set, names data to copy before a new version opens it. Also set its Check, which decides
	// whether a rollback needs the copy. Open the data after [Server.Boot]. A change after Boot has no effect, and
	// is logged.
	Data datacopy.Config

	// Upgrade holds the hooks, limits and other settings of the upgrade engine. Unset fields get defaults for a
	// standalone server.
	Upgrade upgrade.Config

	// Restart limits how long a restart may keep clients waiting.
	Restart restart.Config

	// HandOver, if set, starts each new binary in a second process, while the old process finishes its sessions and
	// jobs for up to HandOver.Linger. Both must be able to run at the same time: see docs/reference/hand-over.md. The
	// old process calls Upgrade.Stop last, unless HandOver has its own Stop or Release.
	HandOver *restart.HandOverConfig

	// SyncTimeout is how long clients wait at startup for this member to replicate the cluster's state. The default is
	// 10 seconds, or up to a minute from the start while the replay of its raft log advances. After that, the member
	// logs a warning and serves its local state. A negative value disables the wait, for servers that consult the leader
	// before they respond.
	//
	// By default, the health route returns 503 until the member has caught up with a leader, however long that takes.
	// If SyncTimeout is set, the route stops waiting when clients do.
	SyncTimeout time.Duration

	// Serving, if set, is called once the server accepts clients. If it returns an error, the server shuts down. In a
	// hand-over, the old process may still be the one that accepts them, until Upgrade.Ready passes in this one.
	Serving func() error

	// NoSocket disables the command socket in Dir. Local operators must then log in through the server's port, and Dir
	// may be accessible to other users.
	NoSocket bool

	// ShutdownTimeout is how long a shutdown waits for requests in flight. The default is 10 seconds. Requests that
	// take longer are aborted, with a warning in the log. Event streams are ended first, as in a restart.
	ShutdownTimeout time.Duration
}
