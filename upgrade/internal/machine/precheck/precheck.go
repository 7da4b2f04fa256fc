package precheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// FailedBefore is the ID of the check that a program was not put back on this machine.
const FailedBefore = "failed-before"

// Limit bounds a prerequisite that has no limit of its own: a dead network file system must
// delay an answer, never withhold it, and a machine that is busy must not refuse an upgrade.
// Once one has taken so long, the others have the time of shortLimit.
const (
	Limit      = 10 * time.Second
	shortLimit = time.Second
)

// IDs of checks that other packages ask about.
const (
	Container   = "container"
	Enabled     = "upgrades-enabled"
	NextUpgrade = "next-upgrade"
	InPackage   = "binary-in-package"
	Withdrawn   = "archive-withdrawn"
	Starts      = "new-program-starts"
	Restarts    = "restart-method"
)

// A Machine judges whether an upgrade of the local member can succeed. Judging
// changes nothing that outlives it, save for what probe does, and may be done
// at any time, also while another does.
type Machine struct {
	Member     string
	Program    binfile.Program // zero if it was not found
	Names      []string        // that the program may have in an archive besides the name of its file
	Platform   archive.Platform
	Companions []string // base names of files beside the program that are replaced with it
	Own        bool     // a Replacer of the host's own puts programs in place: what the built-in one needs is not asked
	Copier     capabilities.Copier
	Method     restart.Method
	Store      string                  // directory of the archive store; "" if that is not on a local disk
	Staged     bool                    // Release lies in the store already
	Release    *archive.Release        // to be installed; nil if there is none yet
	Skip       []string                // ids to go on without, accepted by ValidateSkip
	Lock       *sysinfo.ProgramLock    // from sysinfo.Hold; nil if it could not be had
	Journal    error                   // why the journal could not be read when the server was started
	Disabled   error                   // why the server refuses upgrades; nil if it does not
	Rollback   bool                    // set for a rollback; Back implies it
	Failed     []journal.FailedProgram // that were put back on this machine
	Back       archive.Digest          // of the kept program, if that is to be put in place and no release

	Startable func(context.Context) error // asks the server whether it could start again; nil if it cannot say
	Rights    *startup.Rights             // of the process at its start; nil if they are not known

	Data    func() datafiles.Needs // looks at the data of the server; nil if the library keeps no copies of them
	Earlier func() bool            // reports whether the next program has an earlier version of the library; may be nil

	Withdrawn func(version string) string // says why the feed has withdrawn a release; nil if the server follows none

	StartLimit int         // as in upgrade.Config
	Watched    func() bool // reports whether a watcher will stay beside a new program; nil: none will
	NoHook     bool        // the host has no readiness check: Ready says only that the server runs

	Ready func(context.Context) error // asks the server whether it is well; nil where that is not asked
	Probe func(context.Context) error // starts the new program once; nil where nothing may be started

	// DeadEnd says why the binary that Probe has started could not be upgraded; "" if nothing shows that. It may be nil.
	DeadEnd func(context.Context) string

	timedOut bool   // a prerequisite has missed Limit
	root     string // where /proc, /run and /var are looked for; "" is the real one
}

func (p Machine) names() []string { return append([]string{p.Program.Base()}, p.Names...) }

// releaseBinary is the program that the release has for this machine.
func (p Machine) releaseBinary() (archive.File, bool) {
	return p.Release.Program(p.Platform, p.names()...)
}

// A prereq is one of them. Its id, severity and sentences are fixed; what was
// seen and what to do about it is in the finding.
type prereq struct {
	id        string
	severity  api.Severity
	skippable bool
	limit     time.Duration // Limit if 0, none if negative: judge bounds itself
	title     string        // when it holds
	why       string        // it is asked for at all
	run       func(context.Context) finding
	overdue   func(seen string) finding // if judge misses its limit; nil suspects the disks
}

// A finding is what judging a prereq came to. One that failed has a title of
// its own, and a fix. One that passed has a title where that of the prereq would be untrue.
type finding struct {
	Result api.Result
	Title  string
	Seen   string
	Fix    api.Fix
	Warns  bool // it is no blocker, as found

	// Hopeless is a fault with which the upgrade cannot work. To skip the check is not
	// offered, and still possible.
	Hopeless bool
}

// omitted is the result of a check that is only reported if it has found something.
const omitted api.Result = ""

func passes(format string, args ...any) finding {
	return finding{Result: api.Pass, Seen: fmt.Sprintf(format, args...)}
}

// titled returns f with a title of its own.
func (f finding) titled(title string) finding {
	f.Title = title
	return f
}

func notRun(format string, args ...any) finding {
	return finding{Result: api.NotRun, Seen: fmt.Sprintf(format, args...)}
}

func fails(title, seen, todo, command string) finding {
	return finding{Result: api.Fail, Title: title, Seen: seen, Fix: api.Fix{Text: todo, Command: command}}
}

// list returns every prerequisite in the order they are judged and shown. A
// check is skippable where a wrong judgement, or a failure after it, does no
// harm that the upgrade does not undo by itself, or where only the operator can
// know better.
func (p Machine) list() []prereq {
	return []prereq{
		{id: Enabled, severity: api.Blocker, title: "Upgrades are enabled.",
			why: "a server may be configured to keep its version, or lack what an upgrade needs", run: p.enabled},
		{id: "binary-path", severity: api.Blocker, title: "The server can locate its own binary.",
			why: "an upgrade replaces the file that is running", run: p.binaryPath},
		{id: Journal, severity: api.Blocker, title: "The journal next to the binary can be read.",
			why: "it records the progress of an upgrade on this machine, and which releases are refused", run: p.journal},
		{id: "binary-unchanged", severity: api.Blocker, title: "The running binary is the file on disk.",
			why: "a file installed by other means would be overwritten, and could not be restored",
			run: p.binaryUnchanged},
		{id: "file-system", severity: api.Blocker, title: "The file system of the binary is writable and allows execution.",
			why: "the new binary is prepared and started in the directory of the old one", run: p.fileSystem},
		{id: "dir-writable", severity: api.Blocker, title: "The server can create files next to its own binary.",
			why: "the new binary is installed by a rename in that directory", run: p.dirWritable},
		{id: "file-writable", severity: api.Blocker, title: "The server can replace its own binary.",
			why: "a rename replaces the old file, and write permission on the directory is not always enough for that", run: p.fileWritable},
		{id: "previous-kept", severity: api.Blocker, title: "The file names that an upgrade uses are available.",
			why: "the new and the previous binary are stored under those names", run: p.previousKept},
		{id: "capability-method", severity: api.Blocker, limit: 10 * time.Second, title: "File capabilities can be copied to the new binary.",
			why: "the new binary needs the same capabilities as the old one", run: p.capabilityMethod},
		{id: "no-new-privileges", severity: api.Blocker, skippable: true, title: "File capabilities take effect here.",
			why: "no-new-privileges keeps sudo from working and file capabilities from being granted", run: p.noNewPrivileges},
		{id: "dir-space", severity: api.Blocker, skippable: true, title: "There is enough free space next to the binary.",
			why: "the new binary and a copy of the old one are stored there at the same time", run: p.dirSpace},
		{id: "store-space", severity: api.Blocker, skippable: true, title: "There is enough free space in the archive store.",
			why: "the archive and its unpacked files are stored there", run: p.storeSpace},
		{id: DataCopy, severity: api.Blocker, skippable: true, title: "The data can be copied.",
			why: "the copy is restored for the current binary if the new one damages the data", run: p.dataCopy},
		{id: "archive-platform", severity: api.Blocker, title: "The archive has a binary for this machine.",
			why: "nothing else can be installed here", run: p.archivePlatform},
		{id: "archive-files", severity: api.Warning, skippable: true, title: "All files of the archive are installed.",
			why: "a file that is left out keeps the content of an earlier release", run: p.archiveFiles},
		{id: FailedBefore, severity: api.Blocker, skippable: true, title: "The new binary was not rolled back here before.",
			why: "a binary that has failed on this machine is likely to fail again", run: p.failedBefore},
		{id: Withdrawn, severity: api.Blocker, skippable: true, title: "The feed has not withdrawn the release.",
			why: "a withdrawn release has a known defect", run: p.withdrawn},
		{id: Container, severity: api.Blocker, skippable: true, title: "The binary does not belong to a container image.",
			why: "a file replaced inside a container is lost when the container is recreated", run: p.container},
		{id: "binary-shared", severity: api.Blocker, skippable: true, title: "No other server runs from the same file.",
			why: "that server would switch to the new binary at its next restart, outside the upgrade", run: p.binaryShared},
		{id: InPackage, severity: api.Warning, skippable: true, title: "The binary is not managed by dpkg or rpm.",
			why: "the next package upgrade would overwrite the binary", run: p.binaryInPackage},
		{id: Restarts, severity: api.Blocker, skippable: true, title: "The server can be restarted.",
			why: "the new binary runs only after a restart", run: p.restartMethod},
		{id: "restart-effects", severity: api.Warning, skippable: true, title: "No side effect of the restart was detected.",
			why: "a restart cannot stop or pass on every child process, connection, socket and lock", run: p.restartEffects},
		{id: api.CheckNextStart, severity: api.Blocker, skippable: true, title: "The server reports that it could restart.",
			why: "whatever keeps the new binary from starting would also stop the old one after a rollback", run: p.nextStart,
			overdue: p.nextStartOverdue},
		{id: "restart-policy", severity: api.Blocker, skippable: true, title: "The server is restarted if it exits.",
			why: "a new binary that crashes is rolled back at its next start", run: p.restartPolicy},
		{id: ServerReady, severity: api.Blocker, skippable: true, limit: -1, title: "The server is ready.",
			why: "an existing problem would be mistaken for a failure of the new binary", run: p.serverReady},
		{id: Starts, severity: api.Blocker, limit: -1, title: "The new binary starts on this machine.",
			why: "a binary that does not start would leave the member down until it is rolled back", run: p.newProgramStarts},
		{id: NextUpgrade, severity: api.Blocker, skippable: true, limit: -1, title: "The new binary can be upgraded.",
			why: "a binary that cannot take the next release has to be replaced manually", run: p.nextUpgrade},
	}
}

// Run judges every prerequisite, never only those up to the first that fails,
// and one after the other: some start processes that others would see.
func (p Machine) Run(ctx context.Context) []api.Check {
	var checks []api.Check
	for _, q := range p.list() {
		if q.id == DataCopy && p.Data == nil || q.id == Withdrawn && p.Withdrawn == nil ||
			q.id == Enabled && p.Disabled == nil {
			continue
		}
		began := time.Now()
		if c := p.check(ctx, q); c.Result != omitted {
			checks = append(checks, c)
		}
		p.timedOut = p.timedOut || q.limit == 0 && time.Since(began) >= Limit
	}
	return checks
}

// RunOne judges the prerequisite id alone.
func (p Machine) RunOne(ctx context.Context, id string) api.Check {
	all := p.list()
	return p.check(ctx, all[slices.IndexFunc(all, func(q prereq) bool { return q.id == id })])
}

func (p Machine) check(ctx context.Context, q prereq) api.Check {
	c := api.Check{
		ID: q.id, Member: p.Member, Severity: q.severity, Skippable: q.skippable,
		Why: q.why,
	}
	f := p.runWithTimeout(ctx, q)
	c.Result, c.Seen, c.At = f.Result, f.Seen, time.Now()
	if f.Warns {
		c.Severity = api.Warning
	}
	c.Title = cmp.Or(f.Title, q.title)
	if f.Result == api.NotRun {
		c.Title = "It is not known whether " + strings.ToLower(q.title[:1]) + q.title[1:]
	}
	if f.Result == api.Fail {
		c.Fix = f.Fix
		c.Fix.Where = p.Member
		if q.skippable && slices.Contains(p.Skip, q.id) {
			c.Result = api.Skipped
		}
		c.Skippable = q.skippable && !f.Hopeless
	}
	return c
}

// runWithTimeout bounds q. One that does not come back in time is left to itself and has
// failed: an upgrade would wait there too.
func (p Machine) runWithTimeout(ctx context.Context, q prereq) finding {
	if needsNoBinary := q.id == ServerReady || q.id == Journal && p.Journal != nil; p.Program.Path == "" && q.id != "binary-path" && !needsNoBinary {
		return notRun("the server's own binary was not found")
	}
	if p.Own && slices.Contains([]string{"file-writable", "dir-space", "capability-method"}, q.id) {
		return notRun("this server uses a custom Replacer, which is responsible for that")
	}
	if ctx.Err() != nil {
		return notRun("not checked: %v", context.Cause(ctx))
	}
	limit := q.limit
	if limit == 0 {
		limit = Limit
		if p.timedOut {
			limit = shortLimit
		}
	}
	bounded := ctx
	if limit > 0 {
		var cancel context.CancelFunc
		bounded, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	done := make(chan finding, 1)
	go func() { done <- q.run(bounded) }()
	select {
	case f := <-done:
		return f
	case <-bounded.Done():
	}
	if ctx.Err() != nil {
		return notRun("not checked: %v", context.Cause(ctx))
	}
	seen := fmt.Sprintf("no answer within %v", limit)
	if q.overdue != nil {
		return q.overdue(seen)
	}
	return fails("This check did not finish in time.", seen,
		"Check this machine for unresponsive disks and high load, then run the check again.",
		sysinfo.ShellLine("timeout", "5", "stat", "-f", p.Program.Dir()))
}

// Refuse returns nil, or the *Refusal that the failed blockers among checks
// come to. It is about the first of them, and carries them all.
func Refuse(checks []api.Check) error {
	var failed []api.Check
	for _, c := range checks {
		if c.Severity == api.Blocker && c.Result == api.Fail {
			failed = append(failed, c)
		}
	}
	if len(failed) == 0 {
		return nil
	}
	first := failed[0]
	what := fmt.Sprintf("%s on %s: %s", first.ID, first.Member, strings.TrimSuffix(first.Title, "."))
	if seen, _ := crashlog.Cut(first.Seen); seen != "" { // the message goes on record, and into logs and notices
		what += " (" + seen + ")"
	}
	if more := len(failed) - 1; more == 1 {
		what += "; 1 more check fails"
	} else if more > 1 {
		what += fmt.Sprintf("; %d more checks fail", more)
	}
	remedy := first.Fix.Text
	if first.Fix.Command != "" {
		remedy = strings.TrimSpace(remedy + " Run: " + first.Fix.Command)
	}
	return &api.Refusal{
		Kind: api.NotReady, Reason: reasons.PrerequisiteFailed, Message: what, Remedy: remedy,
		Member: first.Member, Checks: failed,
	}
}

// unsupported reports whether err says that this operating system cannot tell.
func unsupported(err error) bool { return errors.Is(err, errors.ErrUnsupported) }

func (p Machine) rollsBack() bool { return p.Rollback || p.Back != "" }
