package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/examples/internal/show"
)

const (
	demoOld = show.Old
	demoNew = show.New
	module  = "github.com/leaderlast/leaderlast"
)

// A demo shows one upgrade from beginning to end, on real processes.
type demo struct {
	show.Scene
	feed   bool
	server *show.Process
	sum    summary
}

// summary holds the results of the demo. --json prints it.
type summary struct {
	show.Outcome
	VersionBefore string   `json:"version_before"`
	VersionAfter  string   `json:"version_after"`
	DigestBefore  string   `json:"digest_before"`
	DigestAfter   string   `json:"digest_after"`
	PIDBefore     int      `json:"pid_before"`
	PIDAfter      int      `json:"pid_after"`
	Companion     string   `json:"companion_after"`
	Requests      int      `json:"requests"`
	Failed        int      `json:"requests_failed"`
	FirstFailure  string   `json:"first_failure,omitempty"`
	LongestGapMS  int64    `json:"longest_without_answer_ms"`
	StartUpMS     int64    `json:"bare_start_up_ms"`
	Status        string   `json:"status"`
	FinalState    string   `json:"final_state"`
	Transcript    []string `json:"transcript"`
	URL           string   `json:"url"`
}

func init() { show.RunIfAsked("kvd", demoCommand()) }

func demoCommand() *cobra.Command {
	d := &demo{Scene: show.Scene{Product: "kvd", InstallDir: "installed"}}
	cmd := d.NewCommand("Build two versions, run the first, and let it upgrade itself to the second",
		"Builds two versions of this server from source, starts the first as a process of its own on\n"+
			"loopback, makes a key, packs and signs an archive, and upgrades the server through its API while\n"+
			"a client keeps calling it. Ends with 0 only if everything went as promised. Needs Go.",
		d.tell)

	flags := cmd.Flags()
	flags.BoolVar(&d.JSON, "json", false, "print the summary as one JSON object, and nothing else")
	flags.BoolVar(&d.Keep, "keep", false, "leave the server running, and print commands to continue manually")
	flags.BoolVar(&d.feed, "feed", false, "show releases that come by themselves, and a bad one that is rolled back")
	cmd.MarkFlagsMutuallyExclusive("feed", "keep")
	return cmd
}

func (d *demo) tell() (show.Story, error) {
	story := show.Story{Stop: d.stop, Summary: &d.sum}
	if d.feed {
		story.Setup = []show.Step{d.buildFeedReleases}
		story.Steps = []show.Step{d.followFeed}
		return story, nil
	}

	sign := func(ctx context.Context) error { return d.Sign(ctx, d.Command, "--product", "kvd") }
	start := func(ctx context.Context) error { return d.start(ctx, "--min-healthy", "2s") }
	upgrade := func(ctx context.Context) error { return d.underLoad(ctx, d.upgrade) }
	story.Setup = []show.Step{d.build, sign}
	story.Steps = []show.Step{start, upgrade, d.verify}
	story.Print = d.printSummary
	return story, nil
}

// build builds both versions of kvd and of its companion kvctl.
func (d *demo) build(ctx context.Context) error {
	begin := time.Now()
	for name, pkg := range map[string]string{"kvd": "/examples/server", "kvctl": "/examples/server/kvctl"} {
		if err := d.BuildVersions(ctx, name, module+pkg); err != nil {
			return err
		}
	}
	d.Say("✓", "built     kvd and kvctl, %s and %s, from source in %s", demoOld, demoNew, show.Took(begin))
	return nil
}

// start runs the old version as a process of its own, and waits until it serves.
func (d *demo) start(ctx context.Context, flags ...string) error {
	d.Env = []string{"KVD_DATA=" + filepath.Join(d.Dir, "data")}
	cmd := exec.Command(d.Binary, append([]string{"serve", "--data", filepath.Join(d.Dir, "data"),
		"--listen", "127.0.0.1:0", "--upgrade-key", filepath.Join(d.Dir, "release.pub")}, flags...)...)
	cmd.Dir = d.Dir
	var err error
	d.server, err = show.Start(cmd, filepath.Join(d.Dir, "kvd.log"))
	if err != nil {
		return err
	}
	err = d.server.Await(ctx, 30*time.Second, func(ctx context.Context) error {
		c, err := show.NewCaller(filepath.Join(d.Dir, "data"))
		if err != nil {
			return err
		}
		info, err := askInfo(ctx, c)
		d.sum.URL = c.URL
		d.sum.VersionBefore = info.Version
		d.sum.PIDBefore = info.PID
		return err
	})
	if err != nil {
		return fmt.Errorf("kvd %s: %w", demoOld, err)
	}
	d.sum.StartUpMS = time.Since(d.server.Began).Milliseconds()
	d.sum.DigestBefore, err = show.FileDigest(d.Binary)
	fmt.Fprintln(d.Out)
	d.Say("✓", "serving   kvd %s, pid %d, %s, after %d ms", d.sum.VersionBefore, d.sum.PIDBefore, d.sum.URL, d.sum.StartUpMS)
	return err
}

// upgrade checks, stages, starts and watches the upgrade with the operator's commands.
func (d *demo) upgrade(ctx context.Context) error {
	fmt.Fprintln(d.Out)
	if err := d.Check(ctx, d.Archive()); err != nil {
		return err
	}
	return d.Operate(ctx, []string{"stage", d.Archive()}, []string{"start"}, []string{"status", "--watch"})
}

func (d *demo) stop() {
	if d.server == nil {
		return
	}
	d.server.Stop()
	if d.feed {
		d.stopSuccessor()
	}
}
