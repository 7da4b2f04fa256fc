package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/leaderlast/leaderlast/examples/internal/show"
)

// verify checks the versions, digest, PID and requests after the upgrade, and records any problem in the summary.
func (d *demo) verify(ctx context.Context) error {
	c, err := show.NewCaller(filepath.Join(d.Dir, "data"))
	if err != nil {
		return err
	}
	info, err := askInfo(ctx, c)
	if err != nil {
		return err
	}
	d.sum.VersionAfter = info.Version
	d.sum.PIDAfter = info.PID
	d.sum.DigestAfter, err = show.FileDigest(d.Binary)
	if err != nil {
		return err
	}
	want, err := show.FileDigest(d.Released("kvd"))
	if err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, filepath.Join(d.Dir, "installed", "kvctl"), "version").Output()
	if err != nil {
		return fmt.Errorf("kvctl version: %w", err)
	}
	d.sum.Companion = strings.TrimSpace(string(out))
	profile, err := askProfile(ctx, c)
	if err != nil {
		return err
	}
	d.sum.Status = profile.Status
	d.sum.FinalState = profile.FinalState
	d.sum.Transcript = profile.Transcript

	expect := func(ok bool, format string, args ...any) {
		if !ok {
			d.sum.Problem(format, args...)
		}
	}
	expect(d.sum.VersionBefore == demoOld, "it was version %s before, not %s", d.sum.VersionBefore, demoOld)
	expect(d.sum.VersionAfter == demoNew, "it is version %s now, not %s", d.sum.VersionAfter, demoNew)
	expect(d.sum.DigestAfter == want, "the installed binary is %s, not the one in the archive, %s", d.sum.DigestAfter, want)
	expect(d.sum.PIDAfter == d.sum.PIDBefore, "the PID changed from %d to %d", d.sum.PIDBefore, d.sum.PIDAfter)
	expect(d.sum.Companion == demoNew, "kvctl is version %s, not %s", d.sum.Companion, demoNew)
	expect(d.sum.Failed == 0, "%d of %d requests failed, first: %s", d.sum.Failed, d.sum.Requests, d.sum.FirstFailure)
	expect(d.sum.Requests > 0, "no request was sent")
	expect(d.sum.Status == "finished", "the status is %q, not finished", d.sum.Status)
	return nil
}

func (d *demo) printSummary() {
	s := d.sum
	if s.VersionAfter == "" {
		return // the demo has failed before the upgrade ended
	}

	row := func(name, format string, args ...any) {
		fmt.Fprintf(d.Out, "  %-24s%s\n", name, fmt.Sprintf(format, args...))
	}
	fmt.Fprintln(d.Out, "What happened")
	row("version", "%s -> %s", s.VersionBefore, s.VersionAfter)
	row("digest of the program", "%s -> %s", show.ShortDigest(s.DigestBefore), show.ShortDigest(s.DigestAfter))
	row("process", "pid %d -> %d%s", s.PIDBefore, s.PIDAfter, map[bool]string{true: " (unchanged)"}[s.PIDBefore == s.PIDAfter])
	row("companion", "kvctl %s -> %s", demoOld, s.Companion)
	row("requests meanwhile", "%d sent, %d failed", s.Requests, s.Failed)
	row("longest without answer", "%d ms (its bare start-up: %d ms)", s.LongestGapMS, s.StartUpMS)
	row("status", "%s", s.Status)
	if s.Kept {
		row("everything lies in", "%s", s.Dir)
		d.printManualSteps()
		return
	}
	row("everything lay in", "%s, removed (keep it with --keep)", s.Dir)
}

// printManualSteps prints commands for using and removing the server that --keep leaves running.
func (d *demo) printManualSteps() {
	data := filepath.Join(d.Dir, "data")
	kvd := d.Binary
	fmt.Fprintf(d.Out, `
The server is still running (pid %d). Go on by hand:
  export KVD_DATA=%s
  %s upgrade status
  %s upgrade unstage
  %s -data %s put color blue
  tail -f %s
End it and remove everything:
  %s
`, d.sum.PIDAfter, data, kvd, kvd, filepath.Join(d.Dir, "installed", "kvctl"), data, filepath.Join(d.Dir, "kvd.log"),
		show.CleanupCommands(d.Dir, fmt.Sprint(d.sum.PIDAfter)))
}
