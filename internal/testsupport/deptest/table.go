package deptest

// Third-party modules.
const (
	afero       = "github.com/spf13/afero"
	cobra       = "github.com/spf13/cobra"
	pflag       = "github.com/spf13/pflag"
	hclog       = "github.com/hashicorp/go-hclog"
	shellquote  = "github.com/kballard/go-shellquote"
	gocap       = "github.com/syndtr/gocapability"
	goCmp       = "github.com/google/go-cmp"
	minisign    = "aead.dev/minisign"
	raft        = "github.com/hashicorp/raft"
	raftBolt    = "github.com/hashicorp/raft-boltdb/v2"
	bbolt       = "go.etcd.io/bbolt"
	xsys, xterm = "golang.org/x/sys", "golang.org/x/term"
	xtext       = "golang.org/x/text"
	xmod        = "golang.org/x/mod"
	mountinfo   = "github.com/moby/sys/mountinfo"
	prometheus  = "github.com/prometheus/client_golang"
	pgx         = "github.com/jackc/pgx/v5"
	chromedp    = "github.com/chromedp"
	openapi     = "github.com/getkin/kin-openapi"
)

// A row lists what a package may import besides the standard library. A path that ends in "/..." includes everything
// below it. Tests may also import any package of this module, and go-cmp.
type row struct {
	Package string
	Engine  []string // relative to upgrade/internal
	Ours    []string // relative to the module
	Others  []string // third-party modules
}

// basics are small packages without I/O, which all packages except the examples may import.
var basics = []string{"internal/backoff", "internal/limits", "internal/reasons"}

// table holds the import rules of single packages. The first matching row applies, and a package without a row is an
// error, so that each new package is placed deliberately.
var table = []row{
	{Package: "."},

	// The contracts do not import each other.
	{Package: "archive", Ours: []string{"internal/durable", "internal/litter", "internal/plaintext", "internal/sched",
		"internal/secret"},
		Others: []string{afero, minisign, xsys}},
	{Package: "cluster"},
	{Package: "tracking", Ours: []string{"internal/durable", "internal/extrajson",
		"internal/oneline"}, Others: []string{xsys}},
	{Package: "capabilities", Ours: []string{"internal/durable", "internal/subprocess"}, Others: []string{gocap, shellquote, xsys}},

	// The raft backend. Only these packages and the examples import raft.
	{Package: "cluster/raftcluster",
		Ours: []string{"cluster", "tracking", "internal/wait", "internal/replica", "internal/mtls",
			"internal/backend", "internal/certfile", "cluster/raftcluster/internal/slowlink"},
		Others: []string{raft}},
	{Package: "cluster/raftcluster/internal/slowlink", Others: []string{raft}},
	{Package: "cluster/raftcluster/raftnode",
		Ours: []string{"cluster", "cluster/raftcluster", "internal/replica", "internal/mtls", "internal/certfile",
			"cluster/raftcluster/internal/slowlink"},
		Others: []string{raft, raftBolt, bbolt, hclog}},
	{Package: "cluster/raftcluster/raftnode/democerts", Ours: []string{"cluster/raftcluster/raftnode", "internal/localca"},
		Others: []string{raft}},

	// The PostgreSQL backend, which imports no driver.
	{Package: "cluster/sqlcluster", Ours: []string{"archive", "cluster", "tracking", "internal/wait"}},

	// The entry point of the engine, and its data types.
	{Package: "upgrade", Engine: []string{"..."}, Ours: []string{"archive", "cluster", "tracking", "capabilities",
		"upgrade/api", "upgrade/restart", "internal/..."}, Others: []string{hclog, shellquote, xsys}},
	{Package: "upgrade/api", Ours: []string{"archive", "tracking"}},

	// The engine, from the top layer down.
	{Package: "upgrade/internal/enginetest", Ours: []string{"..."}, Others: []string{hclog}},
	{Package: "upgrade/internal/enginetest/simtest", Ours: []string{"..."}, Others: []string{goCmp, hclog}},
	{Package: "upgrade/internal/service",
		Engine: []string{"machine/barrier", "machine/binfile", "machine/datafiles", "machine/guard", "machine/precheck",
			"machine/offline", "machine/putback", "member/compat", "run/oldproc", "state/decide"},
		Ours: []string{"archive", "cluster", "tracking", "internal/replica", "internal/startup", "internal/wait",
			"internal/lameduck", "upgrade", "upgrade/datacopy", "upgrade/restart", "upgrade/httpapi",
			"internal/cutoff", "internal/traffic", "upgrade/upgradecmd", "internal/linger", "internal/durable",
			"internal/secret", "internal/features", "internal/mtls", "internal/socketcontrol", "internal/backend",
			"internal/deferred", "internal/certfile"},
		Others: []string{hclog, cobra}},

	{Package: "upgrade/internal/requests",
		Engine: []string{"run/...", "analysis/...", "member/...", "machine/...", "state/..."},
		Ours:   []string{"archive", "cluster", "tracking", "upgrade/api", "upgrade/restart", "internal/..."},
		Others: []string{shellquote}},

	{Package: "upgrade/internal/run/autoupdate/...", Engine: []string{"analysis/response", "machine/precheck",
		"member/events", "member/lifecycle", "member/peer", "member/record", "release/download", "release/feed",
		"release/window", "state/consequence", "state/decide", "state/rollout", "state/situation", "state/peerapi"},
		Ours: []string{"archive", "cluster", "tracking", "upgrade/api", "internal/..."}},
	{Package: "upgrade/internal/run/departure", Engine: []string{"machine/guard", "state/decide", "state/situation"},
		Ours: []string{"tracking", "upgrade/restart", "internal/..."}},
	{Package: "upgrade/internal/run/fleet", Engine: []string{"..."},
		Ours: []string{"archive", "cluster", "tracking", "upgrade/api", "internal/..."}},
	{Package: "upgrade/internal/run/oldproc", Engine: []string{"machine/barrier", "machine/binfile", "machine/guard", "machine/journal",
		"machine/oldfile", "member/events", "member/record", "state/decide", "state/peerapi"},
		Ours: []string{"archive", "tracking", "upgrade/api", "upgrade/restart", "internal/..."}},
	{Package: "upgrade/internal/run/rolling", Engine: []string{"machine/barrier", "machine/binfile",
		"machine/guard", "machine/precheck", "member/events", "member/peer",
		"member/health", "member/record", "run/departure", "run/oldproc", "run/turn", "state/decide", "state/situation",
		"state/peerapi"},
		Ours: []string{"archive", "cluster", "tracking", "upgrade/api", "internal/..."}},
	{Package: "upgrade/internal/run/staging", Engine: []string{"machine/binfile", "machine/journal",
		"machine/precheck", "member/lifecycle", "member/peer", "member/record", "state/decide", "state/peerapi",
		"state/situation"},
		Ours: []string{"archive", "cluster", "tracking", "upgrade/api", "internal/..."}},
	{Package: "upgrade/internal/run/turn", Engine: []string{"..."},
		Ours: []string{"archive", "cluster", "tracking", "upgrade/api", "upgrade/restart", "internal/..."}},

	{Package: "upgrade/internal/analysis/bake", Engine: []string{"analysis/response", "machine/guard", "machine/journal",
		"member/events", "member/health", "member/peer", "member/record", "state/consequence", "state/decide",
		"state/observation", "state/situation", "state/peerapi"},
		Ours: []string{"cluster", "tracking", "upgrade/api", "internal/..."}},
	{Package: "upgrade/internal/analysis/canary",
		Engine: []string{"analysis/canary/rule", "analysis/response", "machine/guard", "machine/journal",
			"state/consequence", "state/decide", "state/finding"},
		Ours: []string{"archive", "cluster", "tracking", "internal/..."}},
	{Package: "upgrade/internal/analysis/canary/rule", Engine: []string{"state/finding"},
		Ours: []string{"internal/humanize", "internal/traffic"}},
	{Package: "upgrade/internal/analysis/integrity", Engine: []string{"analysis/canary/...", "analysis/response",
		"machine/binfile", "machine/guard", "machine/journal", "member/peer", "member/record", "state/decide",
		"state/finding"},
		Ours: []string{"archive", "cluster", "tracking", "internal/..."}},
	{Package: "upgrade/internal/analysis/nextupgrade",
		Engine: []string{"machine/guard", "machine/journal", "machine/precheck", "machine/swap", "release/feed"},
		Ours:   []string{"archive", "internal/version"}},
	{Package: "upgrade/internal/analysis/progress", Engine: []string{"member/peer", "member/record", "state/decide"},
		Ours: []string{"cluster", "tracking", "internal/wait", "internal/runstate"}},
	{Package: "upgrade/internal/analysis/relapse",
		Engine: []string{"analysis/response", "machine/guard", "member/health", "state/consequence"},
		Ours:   []string{"internal/..."}},
	{Package: "upgrade/internal/analysis/response", Engine: []string{"machine/guard", "machine/journal", "member/peer",
		"member/record", "state/consequence", "state/decide", "state/peerapi"},
		Ours: []string{"cluster", "tracking", "upgrade/api", "internal/..."}},
	{Package: "upgrade/internal/analysis/successor", Engine: []string{"analysis/canary/...", "analysis/response",
		"machine/guard", "machine/journal", "member/peer", "member/record", "state/consequence", "state/decide",
		"state/finding", "state/reversal"},
		Ours: []string{"cluster", "tracking", "internal/..."}},

	{Package: "upgrade/internal/member/compat", Engine: []string{"machine/journal"},
		Ours: []string{"tracking", "upgrade/api", "internal/features", "internal/runstate"}},
	{Package: "upgrade/internal/member/events", Engine: []string{"member/record", "state/decide", "state/situation"},
		Ours: []string{"cluster", "tracking", "upgrade/api", "internal/..."}},
	{Package: "upgrade/internal/member/health", Engine: []string{"machine/precheck", "member/lifecycle"},
		Ours: []string{"cluster", "tracking", "internal/..."}},
	{Package: "upgrade/internal/member/lifecycle", Ours: []string{"upgrade/api"}},
	{Package: "upgrade/internal/member/peer", Engine: []string{"machine/crashlog", "machine/datafiles",
		"machine/journal", "machine/precheck", "member/health", "state/decide", "state/peerapi"},
		Ours: []string{"archive", "cluster", "tracking", "upgrade/api", "internal/..."}},
	{Package: "upgrade/internal/member/record", Engine: []string{"member/compat", "member/lifecycle", "state/decide"},
		Ours: []string{"cluster", "tracking", "upgrade/api", "internal/..."}},

	{Package: "upgrade/internal/machine/barrier", Ours: []string{"archive", "internal/..."}},
	{Package: "upgrade/internal/machine/binaries", Engine: []string{"machine/binfile", "machine/guard",
		"machine/journal", "machine/swap", "machine/sysinfo", "state/decide"},
		Ours: []string{"archive", "capabilities", "tracking", "upgrade/api", "internal/..."}},
	{Package: "upgrade/internal/machine/binfile", Ours: []string{"archive", "internal/..."}},
	{Package: "upgrade/internal/machine/crashlog", Engine: []string{"machine/binfile", "machine/sysinfo"},
		Ours: []string{"internal/..."}, Others: []string{xsys}},
	{Package: "upgrade/internal/machine/datafiles", Engine: []string{"machine/binfile", "machine/sysinfo"},
		Ours: []string{"tracking", "upgrade/api", "internal/..."}, Others: []string{xsys}},
	{Package: "upgrade/internal/machine/guard", Engine: []string{"machine/barrier", "machine/binfile", "machine/crashlog",
		"machine/journal", "machine/swap", "machine/sysinfo", "state/consequence", "state/peerapi"},
		Ours: []string{"archive", "capabilities", "tracking", "upgrade/api", "internal/..."}, Others: []string{xsys}},
	{Package: "upgrade/internal/machine/journal",
		Engine: []string{"machine/binfile", "machine/crashlog", "machine/swap", "state/consequence", "state/observation",
			"state/reversal"},
		Ours: []string{"archive", "capabilities", "tracking", "internal/..."}},
	{Package: "upgrade/internal/machine/liveness",
		Engine: []string{"machine/binfile", "machine/crashlog", "machine/sysinfo"},
		Ours:   []string{"internal/procstat", "internal/supervisor"}},
	{Package: "upgrade/internal/machine/offline", Engine: []string{"machine/binfile", "machine/crashlog",
		"machine/journal", "machine/liveness", "machine/putback"},
		Ours: []string{"tracking", "upgrade/api", "internal/..."}},
	{Package: "upgrade/internal/machine/oldfile", Engine: []string{"machine/binfile"},
		Ours: []string{"upgrade/api", "internal/durable"}},
	{Package: "upgrade/internal/machine/precheck", Engine: []string{"machine/binfile", "machine/crashlog",
		"machine/datafiles", "machine/journal", "machine/swap", "machine/sysinfo", "release/filekind", "state/peerapi"},
		Ours:   []string{"archive", "capabilities", "upgrade/api", "upgrade/restart", "internal/..."},
		Others: []string{shellquote, xsys}},
	{Package: "upgrade/internal/machine/putback", Engine: []string{"machine/binfile", "machine/datafiles",
		"machine/guard", "machine/journal", "machine/oldfile", "machine/swap", "machine/sysinfo", "state/reversal"},
		Ours: []string{"archive", "tracking", "upgrade/api", "internal/..."}, Others: []string{xsys}},
	{Package: "upgrade/internal/machine/swap", Engine: []string{"machine/binfile", "machine/sysinfo"},
		Ours: []string{"archive", "capabilities", "internal/..."}},
	{Package: "upgrade/internal/machine/swap/swaptest", Ours: []string{"archive"}},
	{Package: "upgrade/internal/machine/sysinfo", Engine: []string{"machine/binfile"},
		Ours: []string{"internal/..."}, Others: []string{mountinfo, shellquote, xsys}},
	{Package: "upgrade/internal/machine/watchdog",
		Engine: []string{"machine/binfile", "machine/crashlog", "machine/guard", "machine/journal", "machine/swap",
			"machine/sysinfo", "state/observation"},
		Ours: []string{"internal/cutoff", "internal/pidfd", "internal/procstat", "internal/startup", "internal/sched",
			"internal/supervisor"}, Others: []string{xsys}},

	{Package: "upgrade/internal/state/decide",
		Engine: []string{"state/finding", "state/observation", "state/reversal", "state/rollout", "state/situation",
			"state/peerapi"},
		Ours: []string{"internal/features", "internal/humanize", "internal/version", "cluster", "tracking", "upgrade/api",
			"internal/runstate"},
		Others: []string{shellquote}},
	{Package: "upgrade/internal/state/statusof", Engine: []string{"state/decide", "state/peerapi", "state/situation"},
		Ours: []string{"cluster", "tracking", "upgrade/api", "internal/runstate"}},
	{Package: "upgrade/internal/state/planning", Engine: []string{"state/decide", "state/situation"},
		Ours: []string{"cluster", "tracking", "upgrade/api", "internal/humanize"}},
	{Package: "upgrade/internal/state/forecast", Engine: []string{"state/decide", "state/rollout"},
		Ours: []string{"cluster", "tracking", "upgrade/api", "internal/humanize", "internal/runstate"}},
	{Package: "upgrade/internal/state/peerapi", Ours: []string{"archive", "tracking", "upgrade/api", "internal/runstate"}},
	{Package: "upgrade/internal/state/rollout", Ours: []string{"tracking", "upgrade/api"}},
	{Package: "upgrade/internal/state/observation", Engine: []string{"state/consequence"}},
	{Package: "upgrade/internal/state/consequence"},
	{Package: "upgrade/internal/state/finding"},
	{Package: "upgrade/internal/state/reversal"},
	{Package: "upgrade/internal/state/preview", Engine: []string{"state/rollout", "state/situation"},
		Ours: []string{"tracking", "upgrade/api", "internal/humanize"}},
	{Package: "upgrade/internal/state/situation", Engine: []string{"state/finding", "state/reversal", "state/rollout",
		"state/peerapi"},
		Ours:   []string{"archive", "tracking", "upgrade/api", "internal/humanize", "internal/lazy", "internal/version"},
		Others: []string{shellquote}},

	{Package: "upgrade/internal/release/download", Engine: []string{"release/feed"},
		Ours: []string{"archive", "upgrade/api", "internal/..."}},
	{Package: "upgrade/internal/release/feed", Ours: []string{"archive", "upgrade/api", "internal/..."},
		Others: []string{minisign}},
	{Package: "upgrade/internal/release/filekind", Ours: []string{"archive"}},
	{Package: "upgrade/internal/release/publish",
		Engine: []string{"release/download", "release/feed", "release/filekind"},
		Ours:   []string{"archive", "upgrade/api", "internal/..."}},
	{Package: "upgrade/internal/release/window",
		Ours: []string{"internal/humanize", "internal/lazy", "internal/plaintext"}},

	// The public packages around the engine.
	{Package: "upgrade/restart", Ours: []string{"internal/..."}, Others: []string{hclog, shellquote, xsys}},
	{Package: "upgrade/metrics", Engine: []string{"state/situation"},
		Ours:   []string{"tracking", "upgrade", "internal/certfile"},
		Others: []string{prometheus}},
	{Package: "upgrade/notify", Engine: []string{"state/situation"}, Ours: []string{"tracking", "upgrade"}},
	{Package: "upgrade/httpapi/internal/page"},
	{Package: "upgrade/httpapi", Engine: []string{"state/rollout", "state/situation",
		"state/peerapi"}, Ours: []string{"upgrade/api",
		"archive", "cluster", "tracking", "internal/wait", "internal/certfile", "internal/lameduck",
		"internal/lazy", "internal/sched", "internal/secret", "internal/subprocess", "internal/cutoff", "internal/traffic",
		"upgrade/httpapi/internal/page", "internal/runstate"}, Others: []string{hclog}},
	{Package: "upgrade/datacopy", Engine: []string{"machine/datafiles"},
		Ours: []string{"internal/cutoff", "upgrade"}, Others: []string{hclog}},
	{Package: "upgrade/httpserver", Engine: []string{"service"}, Ours: []string{"tracking", "internal/certfile",
		"internal/backend", "upgrade", "upgrade/datacopy", "upgrade/restart", "upgrade/httpapi", "internal/runstate",
		"internal/cutoff"},
		Others: []string{hclog, cobra}},
	{Package: "upgrade/daemon", Engine: []string{"service"},
		Ours: []string{"upgrade", "upgrade/datacopy", "upgrade/restart", "upgrade/upgradecmd", "internal/cutoff",
			"internal/backend", "internal/deferred"},
		Others: []string{hclog, cobra}},
	{Package: "upgrade/upgradecmd", Engine: []string{"machine/barrier", "machine/binfile", "machine/guard", "machine/putback",
		"machine/liveness", "machine/offline", "release/download", "release/feed", "release/window", "state/preview",
		"state/rollout", "state/situation"},
		Ours: []string{"upgrade/upgradecmd/internal/term", "upgrade/upgradecmd/internal/cli",
			"upgrade/upgradecmd/internal/release", "upgrade/upgradecmd/internal/screen", "upgrade/api",
			"upgrade/httpapi", "archive", "cluster", "tracking", "capabilities", "internal/..."},
		Others: []string{cobra, pflag, xterm, xsys, hclog, shellquote}},
	{Package: "upgrade/upgradecmd/internal/rollbacktest"},
	{Package: "upgrade/upgradecmd/internal/release", Engine: []string{"machine/guard", "release/download",
		"release/feed", "release/filekind", "release/publish",
		"state/peerapi", "state/situation"}, Ours: []string{"upgrade/upgradecmd/internal/cli",
		"upgrade/upgradecmd/internal/term", "upgrade/api", "upgrade/upgradecmd/internal/screen", "archive",
		"internal/..."}, Others: []string{cobra, shellquote, xsys}},
	// Screens use neither cobra nor the client.
	{Package: "upgrade/upgradecmd/internal/screen", Engine: []string{"machine/putback", "release/feed",
		"release/filekind", "state/rollout", "state/situation"},
		Ours: []string{"upgrade/upgradecmd/internal/term", "upgrade/api", "archive", "tracking",
			"internal/humanize"}, Others: []string{shellquote}},
	{Package: "upgrade/upgradecmd/internal/cli", Engine: []string{"release/download"},
		Ours:   []string{"upgrade/upgradecmd/internal/term", "internal/humanize", "internal/plaintext", "internal/secret"},
		Others: []string{cobra}},
	{Package: "upgrade/upgradecmd/internal/term", Ours: []string{"internal/humanize", "internal/plaintext", "internal/secret"},
		Others: []string{xterm, xsys}},

	// The public test suites.
	{Package: "archive/archivetest", Ours: []string{"archive"}, Others: []string{goCmp}},
	{Package: "capabilities/capabilitiestest", Ours: []string{"capabilities"}},
	{Package: "cluster/clustertest", Ours: []string{"cluster"}, Others: []string{goCmp}},
	{Package: "tracking/trackingtest", Ours: []string{"tracking"}, Others: []string{goCmp}},
	{Package: "upgrade/fleettest", Ours: []string{"upgrade", "archive/...", "cluster", "cluster/clustertest", "tracking/..."}},
	{Package: "upgrade/upgradetest", Ours: []string{"..."}, Others: []string{goCmp, hclog, xsys}},

	// The nested module for dependencies that only tests have.
	{Package: toolsModule + "/openapi", Ours: []string{"internal/testsupport/apitest", "internal/testsupport/tooltest"},
		Others: []string{openapi}},
	{Package: toolsModule + "/browser", Ours: []string{"internal/testsupport/browsertest", "internal/testsupport/tooltest"},
		Others: []string{chromedp}},

	{Package: "internal/testsupport/metricstest", Others: []string{prometheus}},
	{Package: "internal/testsupport/servertest", Ours: []string{"archive", "internal/..."}},
	{Package: "internal/backend", Ours: []string{"cluster", "tracking", "internal/certfile"}},
	{Package: "internal/runstate", Ours: []string{"tracking", "internal/extrajson", "internal/oneline"}},
	{Package: "internal/proccaps", Ours: []string{"capabilities"}, Others: []string{xsys}},
	{Package: "internal/testsupport/faultstore", Ours: []string{"archive"}},
	{Package: "internal/...", Ours: []string{"internal/..."}, Others: []string{xsys, xtext, xmod}},
	{Package: "examples/raftserver", Ours: []string{"archive", "cluster/...", "tracking", "upgrade", "upgrade/...", "examples/...",
		"internal/runstate"},
		Others: []string{hclog, raft, cobra, xterm, prometheus, shellquote}},
	{Package: fleetModule, Ours: []string{"archive", "cluster", "cluster/sqlcluster", "tracking", "upgrade", "upgrade/...",
		"examples/internal/show", "examples/internal/faults", "internal/localpg", "internal/runstate"},
		Others: []string{cobra, pgx}},
	{Package: fleetModule + "/handover"},
	{Package: etcdModule, Ours: []string{"cluster", "tracking", "upgrade/api", "upgrade/httpserver",
		"examples/internal/show", "internal/localca"}, // only in the demo, as its TestWiring checks
		Others: []string{"go.etcd.io/etcd", "go.etcd.io/raft"}},
	{Package: "examples/raftkv/...", Ours: []string{"cluster/raftcluster", "upgrade/httpserver"}, Others: []string{raft, raftBolt}},
	{Package: "examples/internal/accounts", Ours: []string{"upgrade/..."}, Others: []string{bbolt, raftBolt}},
	{Package: "examples/internal/apptest", Ours: []string{"internal/testsupport/..."}},
	{Package: "examples/internal/notes", Others: []string{shellquote}},
	{Package: "examples/internal/testapp", Ours: []string{"capabilities", "cluster", "cluster/sqlcluster", "tracking",
		"upgrade/...", "examples/internal/testapp/..."}, Others: []string{xsys}},
	{Package: "examples/internal/raftapp", Ours: []string{"cluster/raftcluster", "upgrade", "upgrade/httpserver"},
		Others: []string{raft, raftBolt}},
	{Package: "examples/internal/replicas", Ours: []string{"cluster/raftcluster", "tracking", "upgrade", "upgrade/httpserver"},
		Others: []string{raft, raftBolt}},
	{Package: "examples/internal/showtest",
		Ours: []string{"internal/testsupport/proctest", "internal/testsupport/servertest"}},
	{Package: "examples/internal/show", Ours: []string{"upgrade/api", "upgrade/upgradecmd", "examples/internal/web",
		"internal/freeport"}, Others: []string{cobra, shellquote}},
	{Package: "examples/server/kvctl", Ours: []string{"internal/plaintext"}},
	{Package: "examples/internal/web", Ours: []string{"archive", "upgrade/...", "internal/plaintext", "internal/certfile"},
		Others: []string{hclog, cobra, pflag, prometheus}},
	{Package: "examples/...", Ours: []string{"archive", "cluster", "tracking", "capabilities", "upgrade", "upgrade/...", "examples/..."},
		Others: []string{hclog, cobra, pflag, xterm, xsys, prometheus, shellquote}},
}
