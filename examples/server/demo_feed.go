package main

import (
	"context"
	"encoding/json"
	"errors"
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
	begin := time.Now()
	for _, b := range []struct {
		out, version string
		way          faults.Kind
	}{
		{d.Binary, demoOld, faults.None}, {d.built(demoNew), demoNew, faults.None}, {d.built(demoBad), demoBad, faults.ExitsAccepted},
	} {
		if err := d.Build(ctx, b.out, module+"/examples/server", "main.version="+b.version, "main.spoilt="+string(b.way)); err != nil {
			return err
		}
	}
	d.Say("✓", "built     kvd %s, %s and %s, from source in %s", demoOld, demoNew, demoBad, show.Took(begin))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	site := &http.Server{Handler: http.FileServer(http.Dir(filepath.Join(d.Dir, "site"))), ReadHeaderTimeout: 5 * time.Second}
	go site.Serve(l)
	defer site.Close()
	for _, step := range []func() error{
		func() error { return d.Command(ctx, "upgrade", "keygen", "--no-password", "--out", "release") },
		func() error { return d.publish(ctx, demoNew, "Answers faster.", "--new") },
		func() error {
			return d.start(ctx, "--feed", "http://"+l.Addr().String(), "--feed-interval", demoPoll.String(), "--min-healthy", "1s")
		},
		func() error { return d.installGood(ctx) },
		func() error { return d.surviveBad(ctx) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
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
	load, err := d.startLoad(ctx)
	if err != nil {
		return err
	}
	err = d.Command(ctx, "upgrade", "auto", "install", "--min-age", "0")
	if err == nil {
		err = d.await(ctx, demoNew+" was downloaded and installed automatically, and is in its bake time", func(s upgrade.Status) bool {
			return s.Status == "finished" && s.Members[0].Version == demoNew && s.Members[0].Bake != nil
		})
	}
	d.sum.Requests, d.sum.Failed, d.sum.LongestGapMS, d.sum.FirstFailure = load.stop()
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
	refused := func(s upgrade.Status) bool {
		return s.Members[0].Version == demoNew && s.Feed.Waiting != nil && strings.Contains(s.Feed.Waiting.Message, "not tried again")
	}
	var back upgrade.Status
	err := d.await(ctx, demoBad+" was installed automatically and accepted, crashed three times, and "+demoNew+" is back",
		func(s upgrade.Status) bool {
			back = s
			return refused(s) && s.Status == "finished" && s.Run.To == demoBad && s.Members[0].Bake != nil && s.Members[0].Bake.Crashes == 3
		})
	if err != nil {
		return err
	}
	err = d.await(ctx, "the feed still offers "+demoBad+", and it is not tried again", func(s upgrade.Status) bool {
		d.sum.Status, d.sum.VersionAfter = s.Status, s.Members[0].Version
		return refused(s) && s.Run.ID == back.Run.ID && s.Feed.CheckedAt.After(back.ObservedAt.Add(3*demoPoll))
	})
	if err != nil {
		return err
	}
	return d.Command(ctx, "upgrade", "available")
}

// await polls the status until ok returns true, and then prints means. It fails after two minutes.
func (d *demo) await(ctx context.Context, means string, ok func(upgrade.Status) bool) error {
	limit, cancel := context.WithTimeoutCause(ctx, 2*time.Minute, errors.New("not within two minutes"))
	defer cancel()
	for last := []byte(nil); ; {
		var s upgrade.Status
		c, err := show.NewCaller(filepath.Join(d.Dir, "data")) // reread, since the port may change after a crash
		if err == nil && c.Call(limit, show.Client(true, nil), http.MethodGet, "/api/v3/system/upgrade/status?view=2", "", &s) == nil {
			if last, _ = json.Marshal(s.Feed); ok(s) {
				fmt.Fprintln(d.Out)
				d.Say("✓", "%s", means)
				return nil
			}
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-limit.Done():
			return fmt.Errorf("%s: %w; the feed: %s; the log:\n%s", means, context.Cause(limit), last, d.server.LastLog())
		}
	}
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
