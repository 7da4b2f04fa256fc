package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	etcdversion "go.etcd.io/etcd/api/v3/version"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const (
	demoOld, demoNew = "1.0.0", "1.1.0"
	demoArchive      = "./etcdkv-" + demoNew + ".zip"
	demoPatience     = 3 * time.Minute
)

// A demo upgrades three real processes while clients write to them.
type demo struct {
	show.Scene
	fault string // the fault built into the new version
	link  func(ctx context.Context, path, version, fault string) error
	addr  func() string

	nodes  []*node
	load   *load
	status api.Status // the latest status
}

// exitAfterDemo runs the demo if args ask for it, and otherwise returns.
func exitAfterDemo(args []string) {
	if len(args) == 0 || args[0] != "demo" {
		return
	}

	flags := flag.NewFlagSet("etcdkv demo", flag.ExitOnError)
	broken := flags.String("break", "", "install a bad release: LEADING fails as the leader, APPLY damages its replica")
	flags.Parse(args[1:])
	d := &demo{fault: strings.ToUpper(*broken), addr: freeAddresses()}
	if flags.NArg() > 0 || !slices.Contains([]string{"", faultLeading, faultApply}, d.fault) {
		fmt.Fprintf(os.Stderr, "error: unknown arguments %q; usage: etcdkv demo [--break LEADING|APPLY]\n", args[1:])
		os.Exit(2)
	}

	dir, err := os.MkdirTemp("", "etcdkv-demo-")
	must(err)
	d.Scene = show.Scene{Out: os.Stdout, Dir: dir, Module: "examples/etcd"}
	d.link = func(ctx context.Context, path, version, fault string) error {
		return d.Build(ctx, path, ".", "main.version="+version, "main.fault="+fault)
	}

	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err = d.run(ctx)
	show.AwaitInterrupt(ctx, err)
	d.stop()

	// The files are kept after a failure, but not after an interrupt.
	if err != nil && ctx.Err() == nil {
		d.Say("✗", "%v\n  The logs are in %s.", err, dir)
		os.Exit(1)
	}
	must(errors.Join(os.RemoveAll(dir), context.Cause(ctx)))
	os.Exit(0)
}

// run runs the demo, and returns nil if the release was accepted or rolled back as expected. Call stop afterwards.
func (d *demo) run(ctx context.Context) error {
	for _, step := range []func(context.Context) error{d.build, d.start, d.upgrade, d.verify} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (d *demo) build(ctx context.Context) error {
	begin := time.Now()
	d.Binary = filepath.Join(d.Dir, "etcdkv")
	if err := d.link(ctx, d.Binary, demoOld, ""); err != nil {
		return err
	}
	next := filepath.Join(d.Dir, "release", "bin", runtime.GOOS, runtime.GOARCH, "etcdkv")
	if err := d.link(ctx, next, demoNew, d.fault); err != nil {
		return err
	}
	d.Say("✓", "built     etcdkv %s and %s with etcd %s in %s",
		demoOld, demoNew, etcdversion.Version, show.Took(begin))
	for _, args := range [][]string{
		{"upgrade", "keygen", "--no-password", "--out", "release"},
		{"upgrade", "pack", "--stored", "--version", demoNew, "--counter", "2", "--out", demoArchive, "release"},
		{"upgrade", "sign", "--key", "release.key", demoArchive},
	} {
		if err := d.Quiet(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}

func (d *demo) start(ctx context.Context) error {
	binary, err := os.ReadFile(d.Binary)
	if err != nil {
		return err
	}
	d.nodes, err = planNodes(d.Dir, d.addr)
	if err != nil {
		return err
	}
	for _, n := range d.nodes {
		if err := errors.Join(os.Mkdir(n.dir, 0o700), os.WriteFile(n.binary(), binary, 0o755), n.start()); err != nil {
			return err
		}
	}
	for _, n := range d.nodes {
		serves := func(ctx context.Context) error { _, err := n.values(ctx); return err }
		if err := n.process.Await(ctx, demoPatience, serves); err != nil {
			return fmt.Errorf("%s: %w", n.id, err)
		}
		d.Say("✓", "serving   %s at %s", n.id, n.api.URL)
	}
	d.Env = []string{"ETCDKV_DIR=" + filepath.Join(d.nodes[0].dir, "upgrades")}
	pause := 250 * time.Millisecond
	if d.fault != "" {
		pause = 100 * time.Millisecond // canary analysis needs more evidence for a rollback
	}
	d.load = startLoad(ctx, d.nodes, pause)
	d.Say("✓", "writing   one client for each member, without retries")
	return d.awaitAll(ctx, demoOld)
}

func (d *demo) upgrade(ctx context.Context) error {
	if d.fault != "" {
		if err := d.Baseline(ctx); err != nil {
			return err
		}
	}
	err := d.Command(ctx, "upgrade", demoArchive, "--yes")
	switch {
	case d.fault == "" && err != nil:
		return err
	case d.fault == "":
		return d.awaitAll(ctx, demoNew)
	case err == nil:
		return errors.New("the bad release was accepted")
	}
	if err := d.awaitAll(ctx, demoOld); err != nil {
		return err
	}
	_ = d.Command(ctx, "upgrade", "status") // its exit code reflects the failed run
	return nil
}

// awaitAll waits until no run is in progress, and all members are healthy and have that version.
func (d *demo) awaitAll(ctx context.Context, version string) error {
	unsettled := func(m api.StatusMember) bool { return !m.Healthy || m.URL == "" || m.OnTrial }
	for end := time.Now().Add(demoPatience); ctx.Err() == nil; time.Sleep(time.Second) {
		out, err := d.Prepare(ctx, "upgrade", "status", "-o", "json").Output()
		var s api.Status
		if json.Unmarshal(out, &s) == nil && s.Status != "working" && s.Versions[version] == len(d.nodes) &&
			!slices.ContainsFunc(s.Members, unsettled) {
			d.status = s
			return nil
		}
		if time.Now().After(end) {
			return errors.Join(fmt.Errorf("not all members serve %s; the status is:\n%s", version, out), err)
		}
	}
	return context.Cause(ctx)
}

// verify looks for every acknowledged write in every replica, and compares the result with the status.
func (d *demo) verify(ctx context.Context) error {
	load := d.load
	load.stop()
	fmt.Fprintf(d.Out, "\n%d writes acknowledged, the slowest after %.1f s; %d failed\n",
		len(load.written), load.slowest.Seconds(), load.failed)
	if load.failed > 0 {
		d.Wrap("! ", "last failure: "+load.lastErr.Error())
	}

	var damaged, reported []string
	for i, node := range d.nodes {
		values, err := node.values(ctx)
		if err != nil {
			return fmt.Errorf("read the replica of %s: %w", node.id, err)
		}
		wrongValues := load.wrong(values)
		member := d.status.Members[i]

		mark := "✓"
		if wrongValues > 0 {
			damaged = append(damaged, node.id)
			mark = "!"
		}
		if member.Damaged != "" {
			reported = append(reported, member.ID)
		}
		d.Say(mark, "%s runs %s, with %d wrong or missing values", member.ID, member.Version, wrongValues)
	}

	if len(load.written) == 0 {
		return errors.New("no write was acknowledged")
	}

	expected := 0
	if d.fault == faultApply {
		expected = 1 // the canary
	}
	if len(damaged) != expected || !slices.Equal(damaged, reported) {
		return fmt.Errorf("expected %d damaged replicas, but found %v, and the status names %v",
			expected, damaged, reported)
	}

	run := d.status.Run
	failedAsLeader := run != nil && run.RollbackOf != nil && load.failed > 0
	if d.fault == faultLeading && !failedAsLeader {
		return errors.New("the bad release was stopped, but not as the leader")
	}
	return nil
}

func (d *demo) stop() {
	if d.load != nil {
		d.load.stop()
	}
	for _, n := range d.nodes {
		if n.process != nil {
			n.process.Stop()
		}
	}
}
