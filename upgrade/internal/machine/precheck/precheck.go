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
	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/cutoff"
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

// FailedBefore is the ID of the check that the new binary has not already been rolled back on this machine.
const FailedBefore = api.CheckFailedBefore

// Limit is the default time limit of a check. It keeps a dead network file system from blocking the report, and is long
// enough for a busy machine. After one check has reached it, the remaining ones get shortLimit.
const (
	Limit      = 10 * time.Second
	shortLimit = time.Second
)

// IDs of checks that other packages ask about.
const (
	Container   = "container"
	FailedStart = "failed-start"
	Enabled     = "upgrades-enabled"
	NextUpgrade = api.CheckNextUpgrade
	InPackage   = "binary-in-package"
	Withdrawn   = api.CheckWithdrawn
	Starts      = "new-program-starts"
	Restarts    = "restart-method"
)

// A Machine checks whether an upgrade of the local member can succeed. Apart from side effects of the probe, checks
// leave no lasting changes. They may run at any time, including concurrently.
type Machine struct {
	Member         string
	Version        string          // of the running binary
	Program        binfile.Program // the running binary; zero if it was not found
	Names          []string        // other names that the binary may have in an archive
	Platform       archive.Platform
	Companions     []string // base names of files next to the binary that are replaced with it
	CustomReplacer bool     // a custom Replacer installs binaries, so checks for the built-in one do not apply
	Copier         capabilities.Copier
	Method         restart.Method
	Store          string                 // directory of the archive store; "" if that is not on a local disk
	Staged         bool                   // Release is already in the store
	Release        *archive.Release       // the release to install; nil if there is none yet
	Skip           []string               // IDs of checks to skip, as accepted by ValidateSkip
	Lock           *sysinfo.ProgramLock   // from sysinfo.Hold; nil if locking failed
	Journal        error                  // why the journal could not be read when the server was started
	Disabled       error                  // why the server refuses upgrades; nil if it does not
	Rollback       bool                   // set for a rollback; RollbackDigest implies it
	Confirmed      bool                   // an operator has requested the rollback, and was warned of its risks
	Failed         []journal.FailedBinary // binaries that were rolled back on this machine
	RollbackDigest archive.Digest         // digest of the previous binary, if it is installed instead of a release

	Certificates   *certfile.Group             // of the server; may be nil
	Startable      func(context.Context) error // checks whether the application could start again; may be nil
	StartableCalls *cutoff.Hook                // shared by all copies of the Machine; nil if it is checked only once
	Privileges     *startup.Privileges         // the privileges of the process at startup; nil if unknown
	Grant          Grant                       // the capabilities that the binary granted at startup

	Data      func() datafiles.Needs // inspects the application's data; nil if the library does not copy it
	Unvouched []string               // the application's databases, if no hook can vouch for them after a rollback
	LateData  string                 // the setting about the data that was made too late, or ""

	Withdrawn func(version string) string // returns why the feed withdrew a release, or ""; nil without a feed

	StartLimit int         // as in upgrade.Config
	Watched    func() bool // reports whether a watchdog will monitor the new binary; nil means no
	NoHook     bool        // the application has no readiness check, so Ready only shows that it runs

	SkipsDeferred bool // a restart runs neither the deferred calls of main nor a Stop hook

	Start *StartLimits // nil omits the note on a failed start

	Ready func(context.Context) error // checks that the server is healthy; nil omits that check
	Probe func(context.Context) error // briefly starts the new binary; nil if nothing may be started

	// Library returns the library version that the probed binary has stated. It may be nil.
	Library func() (number string, probed bool)

	// DeadEnd returns why the probed binary could not be upgraded in turn, or "" if no reason is known. It may be nil.
	DeadEnd func(context.Context) string

	timedOut bool   // an earlier check has reached Limit
	root     string // prefix for /proc, /run and /var; "" except in tests
}

// names returns all file names that the server's binary may have in an archive.
func (p Machine) names() []string { return append([]string{p.Program.Base()}, p.Names...) }

// releaseBinary returns the release's binary for this machine, and whether it has one.
func (p Machine) releaseBinary() (archive.File, bool) {
	return p.Release.Program(p.Platform, p.names()...)
}

// A prereq is the fixed definition of one check. Running it yields a finding.
type prereq struct {
	id        string
	severity  api.Severity
	skippable bool
	limit     time.Duration // 0 means Limit; negative means that run enforces its own limit
	title     string        // shown if the check passes
	why       string        // explains why the check exists
	run       func(context.Context) finding
	overdue   func(seen string) finding // the result after a timeout; if nil, the advice is to check the disks
}

// A finding is the result of running a prereq. A failed finding has its own title and a fix. A passed finding has a
// title only if the prereq's title would be inaccurate.
type finding struct {
	Result api.Result
	Title  string
	Seen   string
	Fix    api.Fix
	Warns  bool // downgrades a failure from blocker to warning

	Objector string // the version whose Startable hook has failed

	// Hopeless marks a failure with which the upgrade cannot succeed. Skipping the check is still possible, but is not
	// suggested.
	Hopeless bool
}

// omitted is the result of a check that is only reported if it has found something.
const omitted api.Result = ""

// passes returns the finding of a successful check, with a formatted observation.
func passes(format string, args ...any) finding {
	return finding{Result: api.Pass, Seen: fmt.Sprintf(format, args...)}
}

// titled returns a copy of f with the given title.
func (f finding) titled(title string) finding {
	f.Title = title
	return f
}

// notRun returns the finding of a check that could not be performed, with a formatted reason.
func notRun(format string, args ...any) finding {
	return finding{Result: api.NotRun, Seen: fmt.Sprintf(format, args...)}
}

// fails returns the finding of a failed check: its title, the observation, advice, and an optional shell command.
func fails(title, seen, todo, command string) finding {
	return finding{Result: api.Fail, Title: title, Seen: seen, Fix: api.Fix{Text: todo, Command: command}}
}

// Run runs all applicable checks, continuing after failures. It runs them sequentially, because some start processes
// that others would detect.
func (p Machine) Run(ctx context.Context) []api.Check {
	var checks []api.Check
	for _, q := range p.list() {
		if !p.applies(q.id) {
			continue
		}

		began := time.Now()
		if result := p.check(ctx, q); result.Result != omitted {
			checks = append(checks, result)
		}

		// After one check has used up the default limit, the remaining ones get shortLimit.
		if q.limit == 0 && time.Since(began) >= Limit {
			p.timedOut = true
		}
	}
	return checks
}

// applies reports whether the check with the given ID concerns this server. Some need an optional feature.
func (p Machine) applies(id string) bool {
	switch id {
	case DataCopy:
		return p.Data != nil
	case DataHook:
		return !p.rollsBack()
	case Withdrawn:
		return p.Withdrawn != nil
	case Enabled:
		return p.Disabled != nil
	case FailedStart:
		return p.Start != nil
	}
	return true
}

// RunOne runs only the check with the given ID, which must exist.
func (p Machine) RunOne(ctx context.Context, id string) api.Check {
	return p.check(ctx, p.prereq(id))
}

// prereq returns the check with the given ID, which must exist.
func (p Machine) prereq(id string) prereq {
	all := p.list()
	return all[slices.IndexFunc(all, func(q prereq) bool { return q.id == id })]
}

// check runs q and converts its finding to an api.Check. A failure that p.Skip covers is marked as skipped.
func (p Machine) check(ctx context.Context, q prereq) api.Check {
	found := p.runWithTimeout(ctx, q)
	result := api.Check{
		ID:        q.id,
		Member:    p.Member,
		Severity:  q.severity,
		Skippable: q.skippable,
		Why:       q.why,
		Result:    found.Result,
		Seen:      found.Seen,
		At:        time.Now(),
		Title:     cmp.Or(found.Title, q.title),
		Fix:       found.Fix,
		Objector:  found.Objector,
	}
	if found.Warns {
		result.Severity = api.Warning
	}

	switch found.Result {
	case api.NotRun:
		result.Title = "It is not known whether " + strings.ToLower(q.title[:1]) + q.title[1:]
	case api.Fail:
		result.Fix.Where = p.Member
		if q.skippable && slices.Contains(p.Skip, q.id) {
			result.Result = api.Skipped
		}
		if found.Hopeless { // skipping it remains possible, but is not suggested
			result.Skippable = false
		}
	}
	return result
}

// runWithTimeout runs the check q, if it applies, within its time limit. A check that times out is abandoned and fails,
// because an upgrade would hang at the same point.
func (p Machine) runWithTimeout(ctx context.Context, q prereq) finding {
	if p.Program.Path == "" && p.needsBinary(q.id) {
		return notRun("the server's own binary was not found")
	}
	aboutReplacer := slices.Contains([]string{"file-writable", "dir-space", "capability-method"}, q.id)
	if p.CustomReplacer && aboutReplacer {
		return notRun("this server uses a custom Replacer, which is responsible for that")
	}
	if ctx.Err() != nil {
		return notRun("not checked: %v", context.Cause(ctx))
	}

	return p.runBounded(ctx, q)
}

// runBounded runs the check q, and abandons it when its time limit has passed or ctx is done.
func (p Machine) runBounded(ctx context.Context, q prereq) finding {
	limit := p.limitOf(q)
	checkCtx := ctx
	if limit > 0 {
		var cancel context.CancelFunc
		checkCtx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}

	// The check runs in a goroutine, because it may block in a system call, which no context can interrupt.
	done := make(chan finding, 1)
	go func() { done <- q.run(checkCtx) }()
	select {
	case f := <-done:
		return f
	case <-checkCtx.Done():
	}

	if ctx.Err() != nil { // the caller has given up, so the check is not at fault
		return notRun("not checked: %v", context.Cause(ctx))
	}

	// The check has exceeded its own time limit.
	seen := fmt.Sprintf("no answer within %v", limit)
	if q.overdue != nil {
		return q.overdue(seen)
	}
	return fails("This check did not finish in time.", seen,
		"Check this machine for unresponsive disks and high load, then run the check again.",
		sysinfo.ShellLine("timeout", "5", "stat", "-f", p.Program.Dir()))
}

// needsBinary reports whether the check with the given ID can only run if the server's own binary was found.
func (p Machine) needsBinary(id string) bool {
	switch id {
	case "binary-path", ServerReady:
		return false
	case Journal:
		return p.Journal == nil // a known error can be reported anyway
	}
	return true
}

// limitOf returns the time limit of q. It is negative if q enforces its own.
func (p Machine) limitOf(q prereq) time.Duration {
	switch {
	case q.limit != 0:
		return q.limit
	case p.timedOut:
		return shortLimit
	}
	return Limit
}

// Refuse returns an *api.Refusal if any blocking check has failed, and otherwise nil. The refusal describes the first
// failure and lists them all.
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
	// Omit the binary's output, because the message ends up in the record, logs and notifications.
	if seen, _ := crashlog.Cut(first.Seen); seen != "" {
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

	reason := reasons.PrerequisiteFailed
	if first.ID == api.CheckLibrary {
		reason = reasons.EarlierVersion
	}
	return &api.Refusal{
		Kind:    api.NotReady,
		Reason:  reason,
		Message: what,
		Remedy:  remedy,
		Member:  first.Member,
		Checks:  failed,
	}
}

// unsupported reports whether err means that this operating system does not support a query.
func unsupported(err error) bool { return errors.Is(err, errors.ErrUnsupported) }

// rollsBack reports whether the checks are for a rollback rather than an upgrade.
func (p Machine) rollsBack() bool { return p.Rollback || p.RollbackDigest != "" }
