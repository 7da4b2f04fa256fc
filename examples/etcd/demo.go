package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	etcdversion "go.etcd.io/etcd/api/v3/version"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

const (
	demoOld, demoNew = show.Old, show.New
	demoPatience     = 3 * time.Minute
)

// A demo upgrades three real processes while clients write to them.
type demo struct {
	show.Scene
	fault string // the fault built into the new version

	nodes   []*node
	load    *load
	status  api.Status // the latest status
	outcome show.Outcome
}

func init() {
	d := newDemo()
	cmd := d.NewCommand("Build two versions, run a cluster of the first, and let it upgrade itself", "", d.tell)
	cmd.Flags().StringVar(&d.fault, "break", "",
		"install a bad release: LEADING fails as the leader, APPLY damages its replica")
	show.RunIfAsked(d.Product, cmd)
}

func newDemo() *demo { return &demo{Scene: show.Scene{Product: "etcdkv", Module: "examples/etcd"}} }

// tell returns the story, which succeeds if the release is accepted or rolled back as expected.
func (d *demo) tell() (show.Story, error) {
	d.fault = strings.ToUpper(d.fault)
	if !slices.Contains([]string{"", faultLeading, faultApply}, d.fault) {
		return show.Story{}, fmt.Errorf("--break %s: use %s or %s", d.fault, faultLeading, faultApply)
	}
	return show.Story{
		Setup:   []show.Step{d.build},
		Steps:   []show.Step{d.start, d.upgrade, d.verify},
		Stop:    d.stop,
		Summary: &d.outcome,
	}, nil
}

func (d *demo) build(ctx context.Context) error {
	begin := time.Now()
	if err := d.BuildVersions(ctx, d.Product, ".", "main.fault="+d.fault); err != nil {
		return err
	}
	d.Say("✓", "built     etcdkv %s and %s with etcd %s in %s",
		demoOld, demoNew, etcdversion.Version, show.Took(begin))
	return d.Sign(ctx, d.Quiet, "--stored")
}

func (d *demo) start(ctx context.Context) error {
	var err error
	d.nodes, err = planNodes(d.Dir)
	if err != nil {
		return err
	}
	for _, n := range d.nodes {
		if err := errors.Join(os.Mkdir(n.dir, 0o700), show.CopyFile(d.Binary, n.binary()), n.start()); err != nil {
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
	err := d.Command(ctx, "upgrade", d.Archive(), "--yes")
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
	return show.Await(ctx, demoPatience, time.Second, func() error {
		out, err := d.Prepare(ctx, "upgrade", "status", "-o", "json").Output()
		var s api.Status
		if json.Unmarshal(out, &s) == nil && s.Status != "working" && s.Versions[version] == len(d.nodes) &&
			!slices.ContainsFunc(s.Members, unsettled) {
			d.status = s
			return nil
		}
		return errors.Join(fmt.Errorf("not all members serve %s; the status is:\n%s", version, out), err)
	})
}

// verify looks for every acknowledged write in every replica, and compares the result with the status.
func (d *demo) verify(ctx context.Context) error {
	load := d.load
	failures := load.Stop().Failures
	fmt.Fprintf(d.Out, "\n%d writes acknowledged, the slowest after %.1f s; %d failed\n",
		len(load.written), load.slowest.Seconds(), len(failures))
	if len(failures) > 0 {
		d.Wrap("! ", "last failure: "+failures[len(failures)-1].Error())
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
	failedAsLeader := run != nil && run.RollbackOf != nil && len(failures) > 0
	if d.fault == faultLeading && !failedAsLeader {
		return errors.New("the bad release was stopped, but not as the leader")
	}
	return nil
}

func (d *demo) stop() {
	if d.load != nil {
		d.load.Stop()
	}
	for _, n := range d.nodes {
		if n.process != nil {
			n.process.Stop()
		}
	}
}
