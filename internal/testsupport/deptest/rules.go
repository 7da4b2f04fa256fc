package deptest

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// Module is the path of the module.
const Module = "github.com/leaderlast/leaderlast"

// toolsModule is the directory of the nested module whose programs tests run.
const toolsModule = "internal/testsupport/testtools"

// fleetModule is the directory of the example that is a module of its own, because it needs a database driver.
const fleetModule = "examples/fleet"

// etcdModule is the directory of the example that embeds etcd.
const etcdModule = "examples/etcd"

// Modules of others that parts of this one are built on.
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
	prometheus  = "github.com/prometheus/client_golang"
	pgx         = "github.com/jackc/pgx/v5"
	chromedp    = "github.com/chromedp"
	openapi     = "github.com/getkin/kin-openapi"
)

// A row says what a package, and with "/..." everything below it, may import
// besides the standard library. Ours is relative to the module, Others by
// prefix of the path. Tests may import more: whatever is ours, and go-cmp.
type row struct {
	Package string
	Ours    []string
	Others  []string
}

// table is the import rules. The first row that fits a package counts, and a
// package without a row is refused: where it belongs is a decision.
var table = []row{
	{Package: "."},

	// The contracts: none knows another.
	{Package: "archive", Ours: []string{"internal/durable", "internal/litter", "internal/plaintext", "internal/sched"},
		Others: []string{afero, minisign, xsys}},
	{Package: "cluster"},
	{Package: "tracking", Ours: []string{"internal/durable"}, Others: []string{xsys}},
	{Package: "capabilities", Ours: []string{"internal/durable", "internal/subprocess"}, Others: []string{gocap, shellquote, xsys}},

	// The same contracts over raft. Nothing but these and their example knows raft.
	{Package: "cluster/raftcluster",
		Ours:   []string{"cluster", "tracking", "internal/wait", "internal/replica", "internal/mtls"},
		Others: []string{raft}},
	{Package: "cluster/raftcluster/raftnode",
		Ours:   []string{"cluster", "cluster/raftcluster", "internal/certfile", "internal/replica"},
		Others: []string{raft, raftBolt, bbolt, hclog}},
	{Package: "cluster/raftcluster/raftnode/democerts", Ours: []string{"cluster/raftcluster/raftnode", "internal/localca"},
		Others: []string{raft}},

	// And over PostgreSQL, without a driver.
	{Package: "cluster/sqlcluster", Ours: []string{"archive", "cluster", "tracking", "internal/wait"}},

	// What joins them, and its faces.
	{Package: "upgrade", Ours: []string{"archive", "cluster", "tracking", "capabilities",
		"upgrade/api", "upgrade/restart", "upgrade/internal/...", "internal/..."}, Others: []string{hclog, shellquote, xsys}},
	{Package: "upgrade/api", Ours: []string{"archive", "tracking"}},

	// The rooms behind upgrade: a row says what each may know.
	{Package: "upgrade/internal/machine/binfile", Ours: []string{"archive", "internal/..."}},
	{Package: "upgrade/internal/release/filekind", Ours: []string{"archive"}},
	{Package: "upgrade/internal/machine/sysinfo", Ours: []string{"upgrade/internal/machine/binfile", "internal/..."}, Others: []string{shellquote, xsys}},
	{Package: "upgrade/internal/machine/crashlog", Ours: []string{"upgrade/internal/machine/binfile", "upgrade/internal/machine/sysinfo", "internal/..."},
		Others: []string{xsys}},
	{Package: "upgrade/internal/machine/swap", Ours: []string{"archive", "capabilities", "upgrade/internal/machine/binfile", "upgrade/internal/machine/sysinfo", "internal/..."}},
	{Package: "upgrade/internal/machine/journal", Ours: []string{"archive", "capabilities", "tracking", "upgrade/internal/machine/binfile",
		"upgrade/internal/machine/swap", "internal/..."}},
	{Package: "upgrade/internal/machine/datafiles", Ours: []string{"tracking", "upgrade/api", "upgrade/internal/machine/binfile", "upgrade/internal/machine/sysinfo",
		"internal/..."}, Others: []string{xsys}},
	{Package: "upgrade/internal/machine/precheck", Ours: []string{"archive", "capabilities", "upgrade/api", "upgrade/restart",
		"upgrade/internal/machine/binfile", "upgrade/internal/machine/sysinfo", "upgrade/internal/machine/journal", "upgrade/internal/machine/datafiles",
		"upgrade/internal/machine/crashlog", "upgrade/internal/machine/swap", "upgrade/internal/release/filekind", "internal/..."},
		Others: []string{shellquote, xsys}},
	{Package: "upgrade/internal/machine/guard", Ours: []string{"archive", "capabilities", "tracking", "upgrade/api", "upgrade/internal/machine/binfile",
		"upgrade/internal/machine/sysinfo", "upgrade/internal/machine/swap", "upgrade/internal/machine/journal", "upgrade/internal/machine/crashlog", "internal/..."},
		Others: []string{xsys}},
	{Package: "upgrade/internal/machine/putback", Ours: []string{"archive", "tracking", "upgrade/api", "upgrade/internal/machine/datafiles",
		"upgrade/internal/machine/binfile", "upgrade/internal/machine/sysinfo", "upgrade/internal/machine/swap", "upgrade/internal/machine/journal",
		"upgrade/internal/machine/guard", "upgrade/internal/run/oldproc", "internal/..."}, Others: []string{xsys}},
	{Package: "upgrade/internal/machine/watchdog", Ours: []string{"internal/cutoff", "internal/pidfd", "internal/startup",
		"internal/sched", "internal/supervisor", "upgrade/internal/machine/sysinfo",
		"upgrade/internal/machine/binfile", "upgrade/internal/machine/swap", "upgrade/internal/machine/journal", "upgrade/internal/machine/guard"}, Others: []string{xsys}},
	{Package: "upgrade/internal/member/peer", Ours: []string{"archive", "cluster", "tracking", "upgrade/api",
		"upgrade/internal/state/decide", "upgrade/internal/member/health", "upgrade/internal/machine/precheck", "upgrade/internal/machine/datafiles",
		"upgrade/internal/machine/crashlog", "upgrade/internal/machine/journal", "internal/..."}},
	{Package: "upgrade/internal/member/lifecycle", Ours: []string{"upgrade/api"}},
	{Package: "upgrade/internal/member/record", Ours: []string{"cluster", "tracking", "upgrade/api",
		"upgrade/internal/state/decide", "upgrade/internal/member/lifecycle", "internal/..."}},
	{Package: "upgrade/internal/member/health", Ours: []string{"cluster", "tracking",
		"upgrade/internal/member/lifecycle", "upgrade/internal/machine/precheck", "internal/..."}},
	{Package: "upgrade/internal/member/events", Ours: []string{"cluster", "tracking", "upgrade/api",
		"upgrade/internal/state/decide", "upgrade/internal/member/record", "upgrade/internal/state/situation", "internal/..."}},
	{Package: "upgrade/internal/machine/binaries", Ours: []string{"archive", "capabilities", "tracking", "upgrade/api",
		"upgrade/internal/state/decide", "upgrade/internal/machine/guard", "upgrade/internal/machine/journal", "upgrade/internal/machine/swap",
		"upgrade/internal/machine/sysinfo", "upgrade/internal/machine/binfile", "internal/..."}},
	{Package: "upgrade/internal/run/staging", Ours: []string{"archive", "cluster", "tracking", "upgrade/api",
		"upgrade/internal/state/decide", "upgrade/internal/member/lifecycle", "upgrade/internal/member/record", "upgrade/internal/member/peer",
		"upgrade/internal/machine/precheck", "upgrade/internal/machine/journal", "upgrade/internal/machine/binfile", "internal/..."}},
	{Package: "upgrade/internal/analysis/nextupgrade", Ours: []string{"archive", "upgrade/internal/release/feed", "upgrade/internal/machine/guard",
		"upgrade/internal/machine/journal", "upgrade/internal/machine/precheck", "upgrade/internal/machine/swap", "internal/version"}},
	{Package: "upgrade/internal/run/oldproc", Ours: []string{"archive", "tracking", "upgrade/api", "upgrade/restart",
		"upgrade/internal/state/decide", "upgrade/internal/member/events", "upgrade/internal/machine/guard", "upgrade/internal/machine/journal",
		"upgrade/internal/machine/binfile", "upgrade/internal/member/record", "internal/..."}},
	{Package: "upgrade/internal/run/turn", Ours: []string{"archive", "cluster", "tracking", "upgrade/api", "upgrade/restart",
		"upgrade/internal/...", "internal/..."}},
	{Package: "upgrade/internal/run/rolling", Ours: []string{"cluster", "tracking", "upgrade/api", "upgrade/internal/state/decide",
		"upgrade/internal/member/events", "upgrade/internal/machine/guard", "upgrade/internal/member/health", "upgrade/internal/run/oldproc",
		"upgrade/internal/machine/precheck", "upgrade/internal/member/record", "upgrade/internal/run/turn", "internal/..."}},
	{Package: "upgrade/internal/analysis/bake", Ours: []string{"cluster", "tracking", "upgrade/api", "upgrade/internal/state/decide",
		"upgrade/internal/member/events", "upgrade/internal/machine/guard", "upgrade/internal/member/health", "upgrade/internal/machine/journal",
		"upgrade/internal/member/peer", "upgrade/internal/member/record", "internal/..."}},
	{Package: "upgrade/internal/analysis/canary", Ours: []string{"archive", "cluster", "tracking", "upgrade/internal/analysis/canary/rule",
		"upgrade/internal/machine/guard", "upgrade/internal/machine/journal", "internal/..."}},
	{Package: "upgrade/internal/analysis/integrity", Ours: []string{"cluster", "tracking", "upgrade/internal/analysis/canary/...",
		"upgrade/internal/state/decide", "upgrade/internal/machine/guard", "upgrade/internal/member/peer", "upgrade/internal/machine/binfile",
		"upgrade/internal/member/record", "internal/..."}},
	{Package: "upgrade/internal/analysis/successor", Ours: []string{"cluster", "tracking", "upgrade/internal/analysis/canary/...",
		"upgrade/internal/state/decide", "upgrade/internal/machine/guard", "upgrade/internal/machine/journal", "upgrade/internal/member/peer",
		"upgrade/internal/member/record", "internal/..."}},
	{Package: "upgrade/internal/analysis/progress", Ours: []string{"cluster", "tracking", "upgrade/internal/state/decide",
		"upgrade/internal/member/peer", "upgrade/internal/member/record", "internal/wait"}},
	{Package: "upgrade/internal/analysis/canary/rule", Ours: []string{"internal/humanize", "internal/traffic"}},
	{Package: "upgrade/internal/release/window", Ours: []string{"internal/humanize", "internal/lazy", "internal/plaintext"}},
	{Package: "upgrade/internal/release/feed", Ours: []string{"archive", "upgrade/api", "internal/..."}, Others: []string{minisign}},
	{Package: "upgrade/internal/release/download", Ours: []string{"archive", "upgrade/api", "upgrade/internal/release/feed", "internal/..."}},
	{Package: "upgrade/internal/release/publish", Ours: []string{"archive", "upgrade/api", "upgrade/internal/release/feed", "upgrade/internal/release/download",
		"upgrade/internal/release/filekind", "internal/..."}},
	{Package: "upgrade/internal/run/autoupdate", Ours: []string{"archive", "cluster", "tracking", "upgrade/api", "upgrade/internal/state/decide",
		"upgrade/internal/release/download", "upgrade/internal/member/events", "upgrade/internal/release/feed", "upgrade/internal/member/lifecycle",
		"upgrade/internal/member/peer", "upgrade/internal/machine/precheck", "upgrade/internal/member/record", "upgrade/internal/release/window",
		"upgrade/internal/state/rollout", "upgrade/internal/state/situation", "internal/..."}},
	{Package: "upgrade/internal/run/fleet",
		Ours: []string{"archive", "cluster", "tracking", "upgrade/api", "upgrade/internal/...", "internal/..."}},
	{Package: "upgrade/internal/enginetest", Ours: []string{"..."}, Others: []string{hclog}},
	{Package: "upgrade/internal/machine/swap/swaptest", Ours: []string{"archive"}},
	{Package: "upgrade/internal/state/decide", Ours: []string{"internal/humanize", "internal/version", "cluster", "tracking", "upgrade/api",
		"upgrade/internal/state/rollout", "upgrade/internal/state/situation"}, Others: []string{shellquote}},
	{Package: "upgrade/internal/state/situation", Ours: []string{"archive", "tracking", "upgrade/api", "upgrade/internal/state/rollout",
		"internal/humanize", "internal/lazy", "internal/version"}, Others: []string{shellquote}},
	{Package: "upgrade/internal/state/rollout", Ours: []string{"tracking", "upgrade/api"}},

	{Package: "upgrade/restart", Ours: []string{"internal/..."}, Others: []string{hclog, shellquote, xsys}},
	{Package: "upgrade/metrics", Ours: []string{"tracking", "upgrade"}, Others: []string{prometheus}},
	{Package: "upgrade/notify", Ours: []string{"tracking", "upgrade", "upgrade/internal/state/situation"}},
	{Package: "upgrade/httpapi/internal/page"},
	{Package: "upgrade/httpapi", Ours: []string{"upgrade/api", "upgrade/internal/state/rollout", "archive", "cluster", "tracking",
		"internal/wait", "internal/certfile", "internal/lameduck", "internal/lazy", "internal/sched", "internal/subprocess",
		"internal/cutoff", "internal/traffic", "upgrade/httpapi/internal/page", "upgrade/internal/state/situation"},
		Others: []string{hclog}},
	{Package: "upgrade/datacopy", Ours: []string{"internal/cutoff", "upgrade", "upgrade/internal/machine/datafiles"},
		Others: []string{hclog}},
	{Package: "upgrade/internal/service", Ours: []string{"archive", "cluster", "tracking", "internal/startup", "internal/wait",
		"internal/lameduck", "upgrade", "upgrade/internal/machine/binfile", "upgrade/datacopy", "upgrade/restart", "upgrade/httpapi",
		"internal/cutoff", "internal/traffic", "upgrade/upgradecmd", "upgrade/internal/machine/guard", "upgrade/internal/state/decide",
		"internal/linger", "upgrade/internal/run/oldproc", "internal/durable", "internal/scan", "upgrade/internal/machine/precheck",
		"internal/mtls"},
		Others: []string{hclog, cobra}},
	{Package: "upgrade/httpserver", Ours: []string{"tracking", "internal/certfile",
		"upgrade", "upgrade/internal/service", "upgrade/datacopy", "upgrade/restart", "upgrade/httpapi"}, Others: []string{hclog, cobra}},
	{Package: "upgrade/daemon", Ours: []string{"upgrade", "upgrade/internal/service", "upgrade/datacopy", "upgrade/restart",
		"upgrade/upgradecmd", "internal/cutoff"}, Others: []string{hclog, cobra}},
	{Package: "upgrade/upgradecmd",
		Ours: []string{"upgrade/upgradecmd/internal/term", "upgrade/internal/machine/guard", "upgrade/internal/machine/putback",
			"upgrade/internal/machine/binfile", "upgrade/upgradecmd/internal/cli", "upgrade/upgradecmd/internal/release",
			"upgrade/upgradecmd/internal/screen", "upgrade/internal/state/situation",
			"upgrade/internal/release/download", "upgrade/internal/release/feed", "upgrade/internal/state/rollout", "upgrade/internal/release/window",
			"upgrade/api", "upgrade/httpapi", "archive", "cluster", "tracking", "capabilities", "internal/..."},
		Others: []string{cobra, pflag, xterm, xsys, hclog, shellquote}},
	{Package: "upgrade/upgradecmd/internal/release", Ours: []string{"upgrade/upgradecmd/internal/cli",
		"upgrade/upgradecmd/internal/term", "upgrade/internal/machine/guard", "upgrade/internal/release/download", "upgrade/api",
		"upgrade/internal/release/feed", "upgrade/internal/release/publish", "upgrade/upgradecmd/internal/screen",
		"upgrade/internal/release/filekind", "archive", "internal/..."},
		Others: []string{cobra, shellquote, xsys}},
	{Package: "upgrade/upgradecmd/internal/screen", Others: []string{shellquote}, // no cobra and no client
		Ours: []string{"upgrade/upgradecmd/internal/term", "upgrade/internal/state/situation", "upgrade/internal/state/rollout",
			"upgrade/internal/release/feed", "upgrade/internal/machine/putback", "upgrade/internal/release/filekind",
			"upgrade/api", "archive", "tracking", "internal/humanize"}},
	{Package: "upgrade/upgradecmd/internal/cli", Others: []string{cobra},
		Ours: []string{"upgrade/upgradecmd/internal/term", "upgrade/internal/release/download", "internal/humanize",
			"internal/plaintext"}},
	{Package: "upgrade/upgradecmd/internal/term", Ours: []string{"internal/humanize"}, Others: []string{xterm, xsys}},

	// The suites: what they test, each other's helpers for the last.
	{Package: "archive/archivetest", Ours: []string{"archive"}, Others: []string{goCmp}},
	{Package: "capabilities/capabilitiestest", Ours: []string{"capabilities"}},
	{Package: "cluster/clustertest", Ours: []string{"cluster"}, Others: []string{goCmp}},
	{Package: "tracking/trackingtest", Ours: []string{"tracking"}, Others: []string{goCmp}},
	{Package: "upgrade/fleettest", Ours: []string{"upgrade", "archive/...", "cluster", "cluster/clustertest", "tracking/..."}},
	{Package: "upgrade/upgradetest", Ours: []string{"..."}, Others: []string{goCmp, hclog, xsys}},

	// The nested module for what only tests depend on.
	{Package: toolsModule + "/openapi", Ours: []string{"internal/testsupport/apitest", "internal/testsupport/tooltest"},
		Others: []string{openapi}},
	{Package: toolsModule + "/browser", Ours: []string{"internal/testsupport/browsertest", "internal/testsupport/tooltest"},
		Others: []string{chromedp}},

	{Package: "internal/testsupport/servertest", Ours: []string{"archive", "internal/..."}},
	{Package: "internal/...", Ours: []string{"internal/..."}, Others: []string{xsys, xtext, xmod}},
	{Package: "examples/raftserver", Ours: []string{"archive", "cluster/...", "tracking", "upgrade", "upgrade/...", "examples/...",
		"internal/freeport"},
		Others: []string{hclog, raft, cobra, xterm, prometheus, shellquote}},
	{Package: fleetModule, Ours: []string{"archive", "cluster", "cluster/sqlcluster", "tracking", "upgrade", "upgrade/...",
		"examples/internal/show", "examples/internal/spoil", "internal/freeport", "internal/localpg"},
		Others: []string{cobra, pgx}},
	{Package: fleetModule + "/handover"},
	{Package: etcdModule, Ours: []string{"cluster", "tracking", "upgrade/api", "upgrade/httpserver",
		"examples/internal/show", "internal/freeport", "internal/localca"}, // only in the demo, as its TestWiring checks
		Others: []string{"go.etcd.io/etcd", "go.etcd.io/raft"}},
	{Package: "examples/raftkv/...", Ours: []string{"cluster/raftcluster", "upgrade/httpserver"}, Others: []string{raft, raftBolt}},
	{Package: "examples/internal/notes", Ours: []string{"upgrade/..."}, Others: []string{shellquote}},
	{Package: "examples/internal/replicas", Ours: []string{"cluster/raftcluster", "tracking", "upgrade", "upgrade/httpserver"},
		Others: []string{raft, raftBolt}},
	{Package: "examples/internal/showtest", Ours: []string{"internal/testsupport/proctest"}},
	{Package: "examples/server/kvctl", Ours: []string{"internal/plaintext"}},
	{Package: "examples/internal/web", Ours: []string{"archive", "upgrade/...", "internal/plaintext", "internal/certfile"},
		Others: []string{hclog, cobra, pflag, prometheus}},
	{Package: "examples/...", Ours: []string{"archive", "cluster", "tracking", "capabilities", "upgrade", "upgrade/...", "examples/..."}, Others: []string{hclog, cobra, pflag, xterm, xsys, prometheus}},
}

// watcherFile is the main program of a process of its own: nobody is there to give it anything.
const watcherFile = "upgrade/internal/machine/watchdog/watchdog_unix.go"

// Check returns what breaks the rules, one line each, sorted.
func Check(files []File) []string {
	var broken []string
	for _, f := range files {
		where := path.Join(f.Package, f.Name)
		for _, why := range check(f) {
			broken = append(broken, where+": "+why)
		}
	}
	slices.Sort(broken)
	return broken
}

func check(f File) (broken []string) {
	i := slices.IndexFunc(table, func(r row) bool { return fits(r.Package, f.Package) })
	if i < 0 {
		return []string{"its package has no row in the table of internal/testsupport/deptest"}
	}
	for _, imported := range f.Imports {
		if why := checkImport(table[i], f, imported); why != "" {
			broken = append(broken, "imports "+imported+": "+why)
		}
	}
	if f.Test && slices.Contains(f.Uses, "unseeded rand") {
		broken = append(broken, "uses the global source of math/rand: a test has a seed, so that each run tries the same")
	}
	if !f.Test && !isExample(f.Package) {
		for _, use := range f.Uses {
			switch use {
			case "init":
				broken = append(broken, "has an init function: importing a library does nothing")
			case "os.Stderr":
				if path.Join(f.Package, f.Name) == watcherFile {
					continue
				}
				broken = append(broken, "uses os.Stderr: a library returns errors, or is given a writer or a logger")
			}
		}
	}
	return broken
}

func checkImport(r row, f File, imported string) string {
	ours, isOurs := strings.CutPrefix(imported+"/", Module+"/")
	ours = path.Clean(ours)
	helper := isSuite(f.Package) || within(f.Package, toolsModule)
	switch {
	case isOurs && f.Test:
		return ""
	case isOurs && ours == "internal/reasons" && !isExample(f.Package): // constants, for all of the library
	case isOurs && isSuite(ours) && !helper:
		return "only tests import a ...test package"
	case isOurs:
		if !slices.ContainsFunc(r.Ours, func(p string) bool { return fits(p, ours) }) {
			return fmt.Sprintf("%s may import of ours %v", r.Package, r.Ours)
		}
	case !strings.Contains(strings.Split(imported, "/")[0], "."):
		switch {
		case f.Test || imported == "C":
		case imported == "log" && !isExample(f.Package):
			return "a library returns errors, or is given a logger"
		case (within(imported, "testing") || imported == "net/http/httptest") && !helper:
			return "only tests and ...test packages import it"
		}
	case within(imported, goCmp) && f.Test:
	case within(imported, goCmp) && !helper:
		return "only tests and ...test packages import it"
	case !slices.ContainsFunc(r.Others, func(p string) bool { return within(imported, p) }):
		return fmt.Sprintf("%s may import of others %v", r.Package, r.Others)
	}
	return ""
}

// fits reports whether p is pkg, or "dir/..." with pkg below dir.
func fits(pattern, pkg string) bool {
	dir, all := strings.CutSuffix(pattern, "...")
	return pattern == pkg || all && strings.HasPrefix(pkg+"/", dir)
}

func within(imported, prefix string) bool {
	return imported == prefix || strings.HasPrefix(imported, prefix+"/")
}

// isSuite reports whether pkg exists for tests, as its name says.
func isSuite(pkg string) bool {
	return strings.HasSuffix(pkg, "test") && !within(pkg, "internal/testsupport/deptest")
}

func isExample(pkg string) bool { return within(pkg, "examples") }
