package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/upgrade"
)

const (
	demoBad  = "1.2.0"
	demoPoll = 300 * time.Millisecond
)

// followFeed demonstrates automatic updates, with a good release and one that crashes after it was accepted.
func (d *demo) followFeed(ctx context.Context) error {
	// The feed is a directory on a web server.
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	site := &http.Server{
		Handler:           http.FileServer(http.Dir(filepath.Join(d.Dir, "site"))),
		ReadHeaderTimeout: 5 * time.Second,
	}
	go site.Serve(listener)
	defer site.Close()
	feedURL := "http://" + listener.Addr().String()

	if err := d.Command(ctx, "upgrade", "keygen", "--no-password", "--out", "release"); err != nil {
		return err
	}
	if err := d.publish(ctx, demoNew, "Answers faster.", "--new"); err != nil {
		return err
	}
	if err := d.start(ctx, "--feed", feedURL, "--feed-interval", demoPoll.String(), "--min-healthy", "1s"); err != nil {
		return err
	}

	if err := d.installGood(ctx); err != nil {
		return err
	}
	return d.surviveBad(ctx)
}

// buildFeedReleases builds the installed version, the good release and the bad one.
func (d *demo) buildFeedReleases(ctx context.Context) error {
	begin := time.Now()
	builds := []struct {
		path, version string
		fault         faults.Kind
	}{
		{path: d.Binary, version: demoOld, fault: faults.None},
		{path: d.built(demoNew), version: demoNew, fault: faults.None},
		{path: d.built(demoBad), version: demoBad, fault: faults.ExitsAccepted},
	}
	for _, build := range builds {
		err := d.Build(ctx, build.path, module+"/examples/server",
			"main.version="+build.version, "main.spoilt="+string(build.fault))
		if err != nil {
			return err
		}
	}

	d.Say("✓", "built     kvd %s, %s and %s, from source in %s", demoOld, demoNew, demoBad, show.Took(begin))
	return nil
}

func (d *demo) built(version string) string {
	return filepath.Join(d.Dir, "build-"+version, "bin", runtime.GOOS, runtime.GOARCH, "kvd")
}

func (d *demo) publish(ctx context.Context, version, notes string, more ...string) error {
	if err := os.WriteFile(filepath.Join(d.Dir, "notes.txt"), []byte(notes), 0o644); err != nil {
		return err
	}
	return d.Command(ctx, append([]string{"upgrade", "publish", "build-" + version, "--version", version,
		"--notes-file", "notes.txt", "--key", "release.key", "--to", "site"}, more...)...)
}

// installGood turns automatic upgrades on, and waits for the first.
func (d *demo) installGood(ctx context.Context) error {
	if err := d.Command(ctx, "upgrade", "available"); err != nil {
		return err
	}
	installed := func(s upgrade.Status) bool {
		return s.Status == "finished" && s.Members[0].Version == demoNew && s.Members[0].Bake != nil
	}
	err := d.underLoad(ctx, func(ctx context.Context) error {
		if err := d.Command(ctx, "upgrade", "auto", "install", "--min-age", "0"); err != nil {
			return err
		}
		return d.await(ctx, demoNew+" was downloaded and installed automatically, and is in its bake time", installed)
	})
	if err != nil {
		return err
	}
	if d.sum.Failed > 0 {
		return fmt.Errorf("%d of %d requests failed, first: %s", d.sum.Failed, d.sum.Requests, d.sum.FirstFailure)
	}
	d.Say("✓", "requests  %d sent meanwhile, none failed", d.sum.Requests)
	d.Say("·", "a commit ends the bake time, and the wait of a day before the next automatic upgrade")
	return d.Command(ctx, "upgrade", "commit", "--yes")
}

// surviveBad publishes the bad release, and waits until it has been installed, rolled back and skipped.
func (d *demo) surviveBad(ctx context.Context) error {
	if err := d.publish(ctx, demoBad, "Has a fault that shows only after a while."); err != nil {
		return err
	}
	skipsBadRelease := func(s upgrade.Status) bool {
		if s.Members[0].Version != demoNew {
			return false
		}
		wait := s.Feed.Waiting
		return wait != nil && strings.Contains(wait.Message, "not tried again")
	}

	var afterRollback upgrade.Status
	rolledBack := func(s upgrade.Status) bool {
		afterRollback = s
		if !skipsBadRelease(s) || s.Status != "finished" || s.Run.To != demoBad {
			return false
		}
		bake := s.Members[0].Bake
		return bake != nil && bake.Crashes == 3
	}
	story := demoBad + " was installed automatically and accepted, crashed three times, and " + demoNew + " is back"
	if err := d.await(ctx, story, rolledBack); err != nil {
		return err
	}

	// Three more polls of the feed must start no run.
	staysSkipped := func(s upgrade.Status) bool {
		d.sum.Status = s.Status
		d.sum.VersionAfter = s.Members[0].Version
		if !skipsBadRelease(s) || s.Run.ID != afterRollback.Run.ID {
			return false
		}
		return s.Feed.CheckedAt.After(afterRollback.ObservedAt.Add(3 * demoPoll))
	}
	if err := d.await(ctx, "the feed still offers "+demoBad+", and it is not tried again", staysSkipped); err != nil {
		return err
	}

	return d.Command(ctx, "upgrade", "available")
}

// await polls the status until ok returns true, and then prints means. It fails after two minutes.
func (d *demo) await(ctx context.Context, means string, ok func(upgrade.Status) bool) error {
	err := show.Await(ctx, 2*time.Minute, 100*time.Millisecond, func() error {
		status, err := d.fetchStatus(ctx) // fails while the server restarts
		if err != nil || ok(status) {
			return err
		}
		feed, _ := json.Marshal(status.Feed)
		return fmt.Errorf("the feed: %s", feed)
	})
	if err != nil {
		return fmt.Errorf("%s: %w; the log:\n%s", means, err, d.server.LastLog())
	}

	fmt.Fprintln(d.Out)
	d.Say("✓", "%s", means)
	return nil
}

// fetchStatus asks the server for its status. It rereads the address, since the port may change after a crash.
func (d *demo) fetchStatus(ctx context.Context) (status upgrade.Status, err error) {
	caller, err := show.NewCaller(filepath.Join(d.Dir, "data"))
	if err != nil {
		return status, err
	}
	err = caller.Call(ctx, show.Client(true, nil), http.MethodGet, "/api/v3/system/upgrade/status?view=2", "", &status)
	return status, err
}

// stopSuccessor stops the process that is serving now, which after a crash is not the one that the demo started.
func (d *demo) stopSuccessor() {
	c, err := show.NewCaller(filepath.Join(d.Dir, "data"))
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	info, err := askInfo(ctx, c)
	if err != nil || info.PID <= 0 {
		return
	}
	if p, err := os.FindProcess(info.PID); err == nil && p.Signal(os.Interrupt) == nil {
		for ; err == nil; _, err = askInfo(ctx, c) {
			time.Sleep(20 * time.Millisecond)
		}
	}
}
