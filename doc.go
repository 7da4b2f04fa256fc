// Package leaderlast is the root of a library for servers that self-update with zero downtime: standalone, or as a
// rolling upgrade of a cluster, the leader last. This package has no code.
//
// Start here:
//
//	upgrade/httpserver  a server with net/http, in two calls
//	upgrade/daemon      any other server: UDP, plain TCP, gRPC, a framework
//	upgrade             the engine, for manual wiring
//
// upgradetest.Rehearse tests a release of your own server or cluster: upgrade, restart and rollback under traffic.
//
// To see an upgrade from start to finish:
//
//	go run ./examples/server demo
//
// # Custom backends
//
// Each is an interface with an implementation and a test suite:
//
//	archive       archive storage                  archive/archivetest
//	cluster       cluster membership               cluster/clustertest
//	tracking      shared upgrade state (record)    tracking/trackingtest
//	upgrade       binary installation              upgrade/upgradetest
//	upgrade       a fleet's shared database        upgrade/fleettest
//	capabilities  copying file capabilities        capabilities/capabilitiestest
//
// # Package index
//
// DESIGN.md explains the architecture, docs/reference/glossary.md the terms, and each package's doc.go its rules.
//
// Packages for applications and operators:
//
//	upgrade                       Config, its defaults and hooks (Ready, Stop, Ended); the control loop; operations
//	upgrade/api                   the fields of requests, status, checks and refusals
//	upgrade/httpapi               routes, permissions, limits, the client, OpenAPI; the status page in internal/page
//	upgrade/upgradecmd            commands and exit codes; output in internal/screen, releases in internal/release
//	upgrade/httpserver            integration with net/http; the API on the application's port
//	upgrade/daemon                integration with other servers: stop functions, frameworks that own main
//	upgrade/metrics               metrics for Prometheus
//	upgrade/notify                the webhooks for the end of a run, for releases and for alarms
//	upgrade/datacopy              the settings for copies of the application's data
//	upgrade/restart               draining, long-lived connections, inherited sockets, restart methods and policies
//
// The contracts and their backends:
//
//	archive                       archive formats, manifest, keys and signatures, on-disk storage
//	tracking                      the store of the record, and a file that implements it; the public parts of a run
//	cluster                       membership, quorum arithmetic, a fixed list of servers
//	cluster/raftcluster           membership and record over the application's own raft
//	cluster/raftcluster/raftnode  a complete raft node: stores, transport, mutual TLS
//	cluster/sqlcluster            a fleet in the application's PostgreSQL: membership, record and archives
//	capabilities                  Linux file capabilities, setcap and sudo
//
// The engine, below upgrade/internal, from the top layer down:
//
//	service                       code shared by httpserver and daemon: directory, defaults, command socket, Health
//
//	requests                      the work of operators' requests: checks, plans, staging, starts, rollbacks, the status
//
//	run/turn                      the steps of this member's own turn, its report, and judging a binary on trial
//	run/staging                   which releases are accepted; receiving, serving and removing archives; free space
//	run/rolling                   rolling restarts, also into a packaged binary, and drains
//	run/departure                 draining and stopping the application
//	run/fleet                     joining and leaving a fleet, requests through the record, shared archives, catching up
//	run/autoupdate                following the feed: polling, the policy, which release is next, one download
//	run/oldproc                   the old processes of hand-overs: one writer, when they stop, what they hold
//
//	analysis/canary               canary analysis on this member: baseline, verdict, prolonging a trial
//	analysis/canary/rule          the comparison of two binaries, and its simulation
//	analysis/nextupgrade          whether a new binary could be upgraded again
//	analysis/successor            the trial of this member as the first leader with the new binary
//	analysis/integrity            judging this member's replica: errors of Apply, checksums, snapshots, damage
//	analysis/progress             confirming that members still apply the log
//	analysis/bake                 observing an accepted binary
//	analysis/relapse              a binary on trial that is no longer ready
//	analysis/response             the loop that acts on findings: stepping aside, rolling back
//
//	member/record                 reading, writing and polling the record; history; logging the transcript
//	member/peer                   requests to other members: health, checks, versions, certificates, wake-ups, downloads
//	member/health                 calling the Ready hook
//	member/events                 calling the hooks Ended and Notify, with retries
//	member/lifecycle              handling requests before Run and during shutdown
//
//	machine/journal               local upgrade state, and recovery at startup
//	machine/guard                 detecting a failed trial; automatic rollback; the version probe
//	machine/watchdog              the process that recovers a server without a supervisor, or notes how one exits
//	machine/putback               the manual rollback of one machine (put-back)
//	machine/precheck              the prerequisite checks of a machine, their texts and remedies
//	machine/binaries              which old binaries are kept; binaries installed manually; calling the Replacer
//	machine/swap                  writing the new binary, its owner and mode, the rename, and undoing it
//	machine/binfile               the running binary's file and digest; the names of the files next to it
//	machine/datafiles             making and restoring copies of the application's data
//	machine/crashlog              capturing the output of a failed binary, and how it has exited
//	machine/liveness              whether a local server still has a process, or will get one
//	machine/offline               what commands know about a local server that does not respond
//	machine/barrier               the files that keep older packages from migrated data
//	machine/oldfile               the file in which an old process describes itself
//	machine/sysinfo               operating system information on disks, mounts and processes
//
//	state/decide                  order, gates, waves, timeouts, cancellation, rollback target, drift, polling, features
//	state/statusof                the sections of the status: run, members, fleet, canary analysis, commands
//	state/planning                the checks of the cluster as a whole, the order of members, the effect on clients
//	state/forecast                the waves and the time that are left
//	state/observation             whether an accepted binary is still observed, and in which phase
//	state/consequence             what follows from each finding, in each phase
//	state/reversal                whether a binary may be rolled back, on each occasion
//	state/finding                 the keys by which an operator accepts single findings
//	state/situation               what a status means, and what to do next
//	state/preview                 what a rollback would do, in words
//	state/peerapi                 the messages between members, and a new binary's answer to the probe
//	state/rollout                 the table of run options; parsing wave sizes and limits
//
//	release/feed                  the format of the feed, and its signatures
//	release/download              getting a feed or an archive from a URL or a directory: resuming, tokens, redirects
//	release/publish               the published directory: GoReleaser's dist, counters, mirrors
//	release/filekind              which files of an archive are binaries, variants, or never installed
//	release/window                maintenance windows, including daylight saving time
//
// Shared helpers, below internal:
//
//	runstate                      the stored fields of run, plan, report and history
//	extrajson                     JSON objects that keep their unknown fields
//	reasons                       every reason for a wait, a failure or a refusal
//	limits                        the time limits and thresholds of trials, observation and analysis
//	traffic                       counting requests by route; health checks; resource usage
//	replica                       what a state machine does with the log, as the raft backends observe it
//	durable                       atomic writes and fsync
//	privilege                     whether a privileged system call is allowed, without making it
//	sigaction                     signal handling below the Go runtime; the mark of a stop signal
//	cutoff                        calling the application's hooks and logger, within their time limits
//	features                      the optional features of the library, and which of them a binary has
//	linger                        the hooks between a hand-over and the engine
//	socketcontrol                 the engine's access to long requests, warm-ups and cut children
//	deferred                      running the deferred calls of main before a restart
//	steady                        the age of stored timestamps, despite steps of the clock
//	sched                         leaving processor time to the application; spare threads
//	startup                       arguments, environment and directory of the next binary
//	supervisor                    recognizing a supervisor, and whether it may still restart a server
//	plaintext                     reading files that people edit
//	certfile                      reading TLS files, and following their renewal
//	secret                        recognizing secrets, so that no message repeats them
//	version                       comparing versions, and deriving release counters from them
//	backoff, procstat             exponential delays; /proc/PID/stat
//	mtls                          mutual TLS between members
//	localpg, localca              a temporary PostgreSQL and certificate authority for demos and tests
//
// The remaining internal packages are small. Test support is below internal/testsupport: deptest enforces the import
// rules, surface lists the public names, and tiertest assigns tests to tiers.
package leaderlast
