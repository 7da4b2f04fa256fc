package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A breakage is a failure scenario of --break, with its expected outcome.
type breakage struct {
	does       string // description of the scenario
	fails      string // short description of the new version's fault
	promise    string
	fault      faults.Kind   // the fault built into the new version
	minMembers int           // minimum number of members
	timeout    time.Duration // the default of --member-timeout, if it is not the usual one
	judge      func(d *demo)
}

// The values of --break that only canary analysis can detect.
const (
	breakErrors  = "ERRORS"
	breakLeading = "LEADING"
	breakApply   = "APPLY"
)

// breaks are the values of --break.
var breaks = map[string]breakage{
	"ARCHIVE": {
		does: "the archive is damaged on its way, and then one comes that nobody signed",
		promise: "Both are refused, with the reason, before anything is kept. No member is changed: binaries, processes\n" +
			"and record are as they were, and clients notice nothing.",
		minMembers: 1, judge: (*demo).judgeArchive,
	},
	"START": {
		does: "the new version ends as soon as it serves", fails: "it ends as soon as it serves",
		promise: "After three starts that did not last the member rolls back automatically, and serves again. The\n" +
			"run ends failed, and names the member and the reason. Nobody else is touched, the others go on serving,\n" +
			"and no acknowledged write is lost.",
		fault: faults.Start, minMembers: 3, timeout: 10 * time.Second, judge: (*demo).judgeFailed,
	},
	"REJOIN": {
		does: "the new version serves, but is never ready", fails: "it serves, but says of itself that it is not ready",
		promise: "When its time to become ready is up the member rolls back automatically, and serves again. The\n" +
			"run ends failed, and names the member and the reason. Nobody else is touched, the others go on serving,\n" +
			"and no acknowledged write is lost.",
		fault: faults.NeverReady, minMembers: 3, timeout: 10 * time.Second, judge: (*demo).judgeFailed,
	},
	breakErrors: {
		does:  "the new version is ready, but answers every read and write with 500",
		fails: "it answers every read and write with 500",
		promise: "Canary analysis rolls the first member back, and the run fails with the evidence. No other\n" +
			"member is changed, clients that retry elsewhere succeed, and no acknowledged write is lost.",
		fault: faults.Errors, minMembers: 3, timeout: 2 * time.Minute, judge: (*demo).judgeErrors,
	},
	breakLeading: {
		does: "the new version works as a follower, but fails every write once it leads",
		promise: "The new leader gives up leadership, and the run fails with LeaderFailed. The old leader is never\n" +
			"replaced, and the others roll back without an operator. Clients that write only at the leader succeed\n" +
			"again within 25 s, and no acknowledged write is lost.",
		fault: faults.FailsLeading, minMembers: 3, timeout: 2 * time.Minute, judge: (*demo).judgeLeading,
	},
	breakApply: {
		does:  "the new version stores wrong values, and its Apply returns no error",
		fails: "its Apply stores wrong values",
		promise: "The checksum of the first member differs from those of the others, so it rolls back. No other member\n" +
			"is changed. Afterwards every replica has every acknowledged write, and none is reported damaged.",
		fault: faults.WrongValues, minMembers: 3, timeout: 2 * time.Minute, judge: (*demo).judgeApply,
	},
	"LEADER": {
		does: "half-way, the leader is killed by SIGKILL; its supervisor starts it again",
		promise: "Another member leads, and takes the upgrade over from the record. The one that was killed gets its turn\n" +
			"like all others, the run finishes, every write is acknowledged in the end, and none is lost.",
		minMembers: 3, judge: (*demo).judgeKilled,
	},
}

func breakNames() []string { return slices.Sorted(maps.Keys(breaks)) }

func breakHelp() string {
	var b strings.Builder
	for _, name := range breakNames() {
		fmt.Fprintf(&b, "  %-8s %s\n", name, breaks[name].does)
	}
	return b.String()
}

// stageBadArchives stages a damaged and an unsigned archive, and checks that both are refused.
func (d *demo) stageBadArchives(ctx context.Context) error {
	good, err := os.ReadFile(filepath.Join(d.Dir, d.Archive()))
	if err != nil {
		return err
	}
	damaged := bytes.Clone(good)
	damaged[len(damaged)/2] ^= 0xff
	if err := os.WriteFile(filepath.Join(d.Dir, "damaged.zip"), damaged, 0o600); err != nil {
		return err
	}
	if err := d.Quiet(ctx, "upgrade", "pack", "--product", product, "--version", demoNew,
		"--counter", "2", "--out", "unsigned.zip", "release"); err != nil {
		return err
	}

	if err := d.stageRefused(ctx, "damaged", upgradecmd.CodeRefused); err != nil {
		return err
	}
	if err := d.stageRefused(ctx, "unsigned", upgradecmd.CodeDenied); err != nil {
		return err
	}
	fmt.Fprintln(d.Out)

	client, err := d.newClient()
	if err != nil {
		return err
	}
	status, err := client.Status(ctx)
	if err != nil {
		return err
	}
	d.sum.Status = status.Status
	d.sum.addFinding(status.Status == "none", "the record is empty", "status %s", status.Status)
	return nil
}

// stageRefused stages the archive NAME.zip, and records whether the command exits with wantCode.
func (d *demo) stageRefused(ctx context.Context, name string, wantCode int) error {
	file := "./" + name + ".zip"
	cmd := d.Prepare(ctx, "upgrade", "stage", file)
	out, err := cmd.CombinedOutput()
	fmt.Fprintf(d.Out, "\n$ %s upgrade stage %s\n%s", product, file, out)

	var exit *exec.ExitError
	hasExitCode := errors.As(err, &exit) && exit.Exited()
	if err != nil && !hasExitCode {
		return err
	}

	code := cmd.ProcessState.ExitCode()
	d.sum.addFinding(code == wantCode, name+" archive is refused", "exit code %d (%s)", code, upgradecmd.ExitName(code))
	return nil
}

// judgeArchive checks that the refused archives have left no files, changed no member and disturbed no client.
func (d *demo) judgeArchive() {
	kept := []string{}
	for _, n := range d.nodes {
		filepath.WalkDir(filepath.Join(n.dir, "data", "archives"), func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() {
				kept = append(kept, path)
			}
			return nil
		})
	}
	d.sum.addFinding(len(kept) == 0, "nothing of the archives is kept", "%d files%s", len(kept), strings.Join(append([]string{""}, kept...), " "))
	d.checkUntouched("")
	d.checkNoClientErrors()
}

// judgeFailed checks the outcome of a faulty release: the run fails, one member rolls back, and the others keep
// serving.
func (d *demo) judgeFailed() {
	s := &d.sum
	s.addFinding(s.Status == string(tracking.Failed) && s.Total > 0 && s.Total < ms(d.memberTimeout+5*time.Second),
		"the run ends failed", "%s after %s (a member may take %s)", s.Status, s.Total, ms(d.memberTimeout))
	why, _, _ := strings.Cut(s.FinalState, ". Now: ") // omit the current state and the advice, which are printed later
	s.addFinding(s.FailedMember != "" && s.FailedReason != "" && strings.Contains(s.FinalState, s.FailedMember),
		"the member and the reason are named", "%s, %s: %s", s.FailedMember, s.FailedReason, why)
	for _, m := range s.Members {
		if m.ID == s.FailedMember {
			s.addFinding(m.VersionAfter == demoOld && m.DigestAfter == m.DigestBefore && m.NewBoot,
				"it serves its previous binary again", "%s runs %s", m.ID, cmp.Or(m.VersionAfter, "nothing"))
		}
	}
	d.checkUntouched(s.FailedMember)
	s.addFinding(s.Writes.Sent > 0 && s.Writes.Failed == 0, "the others go on serving", "%d writes sent, %d failed, longest gap %s", s.Writes.Sent, s.Writes.Failed, s.Gap)
	d.checkNoLostWrites()
}

// judgeErrors checks that a faulty release was rolled back, and that canary analysis was the cause.
func (d *demo) judgeErrors() {
	d.judgeFailed()
	if a := d.sum.Analysis; a == nil || a.Evidence.Verdict != tracking.VerdictFailed {
		d.sum.addFinding(false, "canary analysis stops the release", "no member has the verdict failed")
	}
}

// judgeApply checks that a release that stores wrong values was rolled back, and has left no damaged replica.
func (d *demo) judgeApply() {
	d.judgeErrors()
	damaged := d.sum.Damaged
	d.sum.addFinding(len(damaged) == 0, "no replica is reported damaged", "%s", cmp.Or(strings.Join(damaged, " "), "none is"))
}

// judgeKilled checks that the upgrade finished without losing a write, although the leader was killed.
func (d *demo) judgeKilled() {
	s := &d.sum
	s.addFinding(s.Killed != "", "the leader was killed half-way", "%s, while %s", s.Killed, s.KilledWhile)
	restarts := 0
	for _, m := range s.Members {
		restarts += m.Restarts
	}
	s.addFinding(restarts > 0, "its supervisor started it again", "%d restarts in all", restarts)
	next := ""
	if len(s.Handoffs) > 0 {
		next = s.Handoffs[0].Member
	}
	s.addFinding(next != "" && next != s.Killed, "another member leads", "after %s, %s was seen first to lead", s.Killed, cmp.Or(next, "nobody"))
	d.checkAllUpgraded()
	s.addFinding(s.Writes.Sent > 0 && s.Writes.Failed == 0, "every write is acknowledged in the end", "%d writes sent, %d failed, longest gap %s", s.Writes.Sent, s.Writes.Failed, s.Gap)
	d.checkNoLostWrites()
}

// judgeUpgrade checks a run without a fault: all members upgrade in place, the leader last, and clients see no errors.
func (d *demo) judgeUpgrade() {
	s := &d.sum
	d.checkAllUpgraded()
	order, granted := d.watch.turns()
	last := "nobody"
	if len(order) > 0 {
		last = order[len(order)-1]
	}
	if d.size == 1 {
		s.addFinding(len(order) == 1, "it gets its turn", "%s had one", last)
	} else {
		led := d.watch.ledAt(granted[last])
		s.addFinding(len(order) == d.size && led == last, "the leader goes last", "order %s; %s led when %s got its turn", strings.Join(order, " "), led, last)
		s.addFinding(slices.ContainsFunc(s.Handoffs, func(l leadership) bool { return l.Member != last }), "leadership is handed over", "%s -> %s", s.LeaderBefore, s.LeaderAfter)
	}
	for _, m := range s.Members {
		if m.PIDAfter != m.PIDBefore || m.Restarts > 0 {
			s.Problem("%s: pid %d -> %d, %d restarts by the supervisor; it was to replace itself",
				m.ID, m.PIDBefore, m.PIDAfter, m.Restarts)
		}
	}
	d.checkNoClientErrors()
}

// checkAllUpgraded checks that the run has finished and that every member runs the new binary.
func (d *demo) checkAllUpgraded() {
	s := &d.sum
	s.addFinding(s.Status == string(tracking.Finished), "the run finishes", "%s", cmp.Or(s.FinalState, s.Status))
	old := []string{}
	for _, m := range s.Members {
		if m.VersionBefore != demoOld || m.VersionAfter != demoNew || m.DigestAfter != d.target || !m.NewBoot {
			old = append(old, fmt.Sprintf("%s runs %s, installed %s", m.ID, m.VersionAfter, show.ShortDigest(m.DigestAfter)))
		}
	}
	s.addFinding(len(old) == 0, "every member runs the new binary", "%d of %d do%s", d.size-len(old), d.size, strings.Join(append([]string{""}, old...), "; "))
}

// checkUntouched checks that all members, except the named one, still run their original binary and process.
func (d *demo) checkUntouched(except string) {
	var touched []string
	for _, m := range d.sum.Members {
		sameBinary := m.VersionAfter == demoOld && m.DigestAfter == m.DigestBefore
		sameProcess := m.PIDAfter == m.PIDBefore && !m.NewBoot && m.Restarts == 0
		untouched := sameBinary && sameProcess
		if !untouched && m.ID != except {
			touched = append(touched, m.ID)
		}
	}

	promise := "nobody is touched"
	if except != "" {
		promise = "nobody else is touched"
	}
	seen := fmt.Sprintf("%d of %d members touched", len(touched), d.size)
	for _, id := range touched {
		seen += " " + id
	}
	d.sum.addFinding(len(touched) == 0, promise, "%s", seen)
}

// checkNoClientErrors checks that every client request succeeded on its first attempt, and that no write was lost.
func (d *demo) checkNoClientErrors() {
	s := &d.sum
	first := cmp.Or(s.Writes.First, s.Reads.First)
	if first != "" {
		first = "; first: " + first
	}
	s.addFinding(s.Writes.Sent > 0 && s.Reads.Sent > 0 && s.Writes.Failed+s.Writes.Errors+s.Reads.Failed+s.Reads.Errors == 0,
		"clients see no error", "%d writes and %d reads, %d errors%s", s.Writes.Sent, s.Reads.Sent, s.Writes.Errors+s.Reads.Errors, first)
	d.checkNoLostWrites()
}

func (d *demo) checkNoLostWrites() {
	s := &d.sum
	first := ""
	if s.FirstLost != "" {
		first = "; first: " + s.FirstLost
	}
	s.addFinding(s.Lost == 0 && s.ReadsMissing == 0, "no acknowledged write is lost", "%d lost, %d reads did not find theirs%s", s.Lost, s.ReadsMissing, first)
}
