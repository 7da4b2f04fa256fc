// Package leaderlast is the root of a library with which a server replaces its own running program: alone, or one
// member at a time across its cluster, the leader last. This package has no code.
//
// Start here:
//
//	upgrade/httpserver  a server with net/http, in two calls
//	upgrade/daemon      any other server: UDP, plain TCP, gRPC, a framework
//	upgrade             the engine, to wire by hand
//
// To see an upgrade from start to finish:
//
//	go run ./examples/server demo
//
// # Parts that an application can replace
//
// Each is an interface with an implementation and a test suite:
//
//	archive       what gets installed              archive/archivetest
//	cluster       who is in the cluster            cluster/clustertest
//	tracking      how far an upgrade has come      tracking/trackingtest
//	upgrade       how a program is replaced        upgrade/upgradetest
//	upgrade       what a fleet of servers shares   upgrade/fleettest
//	capabilities  how it keeps its capabilities    capabilities/capabilitiestest
//
// # Where to change what
//
// DESIGN.md has the architecture and the glossary, and the doc.go of each package its rules. "An earlier version" is
// always one of this library.
//
// What operators and applications see:
//
//	upgrade                       Config, its defaults and hooks (Ready, Stop, Ended); what each verb does
//	upgrade/api                   the fields of requests, status, checks and refusals
//	upgrade/httpapi               routes, rights, limits, the client, the status page, the OpenAPI description
//	upgrade/upgradecmd            commands, flags, output, exit codes
//	upgrade/httpserver            the wiring of all this for net/http; the API on the application's port
//	upgrade/daemon                the wiring for other servers: their stops, frameworks that own main
//	upgrade/metrics               metrics for Prometheus
//	upgrade/notify                the webhooks for the end of a run, for releases and for alarms
//	upgrade/datacopy              the settings for copies of the application's data
//	upgrade/restart               draining, long-lived connections, inherited sockets, the ways to restart, restart policies
//
// The contracts and their backends:
//
//	archive                       archive formats, manifest, keys and signatures, the store on the disk
//	tracking                      the stored fields of run, plan, report and history; the record in a file
//	cluster                       membership, quorum arithmetic, a fixed list of servers
//	cluster/raftcluster           membership and record over the application's own raft
//	cluster/raftcluster/raftnode  a complete raft node: stores, transport, mutual TLS
//	cluster/sqlcluster            a fleet in the application's PostgreSQL: membership, record and archives
//	capabilities                  Linux file capabilities, setcap and sudo
//
// The engine, below upgrade/internal:
//
//	service                       what httpserver and daemon share: their directory, defaults, the commands' socket, Health
//	decide                        order, gates, time limits, cancellation, the rollback target, poll intervals; features
//	record                        reading, writing and polling the record; history; logging the transcript
//	peer                          requests to other members: health, checks, versions, certificates, nudges, downloads
//	staging                       which releases are accepted; receiving, serving and removing archives; free space
//	turn                          the steps of this member's own turn, its report, and judging a binary on trial
//	binaries                      which old binaries are kept; binaries installed by hand; calling the Replacer
//	health                        calling the hook Ready
//	events                        calling the hooks Ended and Notify, with retries
//	lifecycle                     what requests get before Run, and when the server shuts down
//	precheck                      the prerequisite checks of a machine, their texts and remedies
//	swap                          writing the new binary, its owner and mode, the rename, and undoing it
//	program                       the names of the files beside the program
//	journal                       this machine's own state, and what a start does
//	guard                         when a binary on trial has failed; its automatic rollback; the version probe
//	guard/putback                 the manual rollback of one machine (put-back)
//	output                        the last lines of a program that has failed
//	watchdog                      the process that watches a server without a supervisor
//	bake                          watching a binary after its run, and having it rolled back
//	fleet                         joining and leaving a fleet, asking through the record, shared archives, catching up
//	follow                        following the feed: polling, the policy, which release is next, one download
//	feed                          the format of the feed, and its signatures
//	download                      getting a feed or an archive from a URL or a directory: resuming, tokens, redirects
//	page                          the status page: its markup, style and scripts; keeping its login over a reload
//	rollout                       the sizes of waves and their limits, as operators type them
//	window                        maintenance windows, and the days when clocks change
//	publish                       the maintainer's folder: GoReleaser's dist, counters, mirrors
//	datafiles                     making and restoring copies of the application's data
//	host                          what the operating system says of disks, mounts and processes
//
// Shared helpers, below internal:
//
//	reasons                       every reason for a wait, a failure or a refusal
//	durable                       atomic writes and fsync
//	sched                         leaving processor time to the application
//	startup                       arguments, environment and directory of the next program
//	supervisor                    recognizing a supervisor by its process
//	plaintext, certfile           reading files that people edit
//	version                       comparing versions, and the counter that follows from one
//	localpg                       a throw-away PostgreSQL for demos and tests
//
// The others there are small, or serve tests. deptest holds the rules about imports, and surface the list of public
// names. tiertest assigns tests to tiers. Most tests with real processes are below examples and in upgrade/restart.
package leaderlast
