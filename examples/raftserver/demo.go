package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/examples/internal/web"
)

const (
	demoOld = show.Old
	demoNew = show.New
	module  = "github.com/leaderlast/leaderlast/examples/raftserver"
)

// A demo shows how a cluster upgrades itself, on real processes.
type demo struct {
	show.Scene
	size          int
	broken        string // the fault from --break, if any
	minHealthy    time.Duration
	memberTimeout time.Duration
	memberArgs    []string // additional flags of each member, set by tests
	memberEnv     []string // additional environment of each member, set by tests

	nodes  []*node
	target string // digest of the new binary
	watch  *observer
	mu     sync.Mutex
	screen *screen // nil unless a run is being displayed
	load   *load
	sum    summary
}

func init() { show.RunIfAsked(product, demoCommand()) }

func demoCommand() *cobra.Command {
	d := &demo{Scene: show.Scene{Product: product}}
	var cmd *cobra.Command
	cmd = d.NewCommand("Build two versions, run a cluster of the first, and let it upgrade itself to the second",
		"Builds two versions of this server from source, starts the first as a cluster of real processes\n"+
			"on loopback, makes a key, packs and signs an archive, stages it at one member, and lets the cluster\n"+
			"upgrade itself, the leader last, while clients keep reading and writing at every member. Ends with 0\n"+
			"only if everything went as promised. Needs Go.\n\n"+
			"With --break something goes wrong, and 0 means that what the documentation promises for it was seen:\n"+
			breakHelp(),
		func() (show.Story, error) { return d.tell(cmd.Flags().Changed("min-healthy")) })

	flags := cmd.Flags()
	flags.IntVar(&d.size, "members", 3, "members of the cluster: 1, 3 or 5")
	flags.BoolVar(&d.JSON, "json", false, "print the summary as one JSON object, and nothing else")
	flags.BoolVar(&d.Keep, "keep", false, "leave the cluster running, and print commands to continue manually")
	flags.StringVar(&d.broken, "break", "", "what is to go wrong: "+strings.Join(breakNames(), ", "))
	flags.DurationVar(&d.minHealthy, "min-healthy", 1500*time.Millisecond, "time for which a new version must be well")
	flags.DurationVar(&d.memberTimeout, "member-timeout", 0, "time that one member may take "+
		"(default 30s; 10s with --break START or REJOIN, 2m with ERRORS, LEADING or APPLY)")
	return cmd
}

// tell validates the flags, and returns the story that they select.
func (d *demo) tell(hasMinHealthy bool) (show.Story, error) {
	d.broken = strings.ToUpper(d.broken)
	if err := d.validate(); err != nil {
		return show.Story{}, err
	}

	fault := breaks[d.broken]
	if d.broken == breakErrors && !hasMinHealthy {
		d.minHealthy = 0 // the default trial lasts until there is evidence
	}
	d.memberTimeout = cmp.Or(d.memberTimeout, fault.timeout, 30*time.Second)
	d.sum.Break = d.broken
	d.sum.Promised = strings.ReplaceAll(fault.promise, "\n", " ")

	return show.Story{
		Setup: []show.Step{d.build, d.sign},
		Steps: []show.Step{
			d.start, d.measureBaseline, d.recordInitialState, d.startLoad, d.upgrade, d.endLoad, d.judge,
		},
		Stop:    d.stop,
		Summary: &d.sum,
		Print:   d.printSummary,
	}, nil
}

func (d *demo) validate() error {
	if !slices.Contains([]int{1, 3, 5}, d.size) {
		return fmt.Errorf("--members %d: a demo has 1, 3 or 5", d.size)
	}
	if d.broken == "" {
		return nil
	}
	b, ok := breaks[d.broken]
	if !ok {
		return fmt.Errorf("--break %s: it is one of %s", d.broken, strings.Join(breakNames(), ", "))
	}
	if d.size < b.minMembers {
		return fmt.Errorf("--break %s needs --members %d or more: one member alone has nobody to go on without it", d.broken, b.minMembers)
	}
	return nil
}

// build builds the old and the new version.
func (d *demo) build(ctx context.Context) error {
	var values []string
	if b, broken := breaks[d.broken]; broken {
		d.Wrap("Fault: ", b.does)
		values = append(values, "main.spoilt="+string(b.fault))
	}

	begin := time.Now()
	if err := d.BuildVersions(ctx, product, module, values...); err != nil {
		return err
	}
	d.Say("✓", "built     %s %s and %s from source in %s", product, demoOld, demoNew, show.Took(begin))
	return nil
}

func (d *demo) sign(ctx context.Context) error { return d.Sign(ctx, d.Quiet, "--product", product) }

// measureBaseline measures a baseline: it stops and starts each member, the leader last, and records the longest gap
// between the clients' writes.
func (d *demo) measureBaseline(ctx context.Context) error {
	if d.broken != "" {
		return nil // a run with a fault is not compared with the baseline
	}
	l := startLoad(ctx, "bare", pace, d.nodes, d.client)
	defer l.abort()
	order, err := d.leaderLast(ctx)
	if err != nil {
		return err
	}
	for _, n := range order {
		// After a signal that it can catch, the library would transfer leadership. A server without it just exits.
		begin := time.Now()
		n.unsupervise().Kill()
		if err := n.start(); err != nil {
			return err
		}
		if err := n.awaitServing(ctx); err != nil {
			return err
		}
		d.sum.member(n.id).BareRestart = ms(time.Since(begin))
		d.sum.BareSum += ms(time.Since(begin))
	}
	l.end()
	d.sum.BareGap = ms(l.gap)
	d.Say("✓", "baseline  a plain restart of %s blocks writes for up to %s",
		d.bySize("the server", "each member"), d.sum.BareGap)
	return ctx.Err()
}

// leaderLast returns the nodes, with the current leader at the end.
func (d *demo) leaderLast(ctx context.Context) ([]*node, error) {
	info, err := d.nodes[0].info(ctx, d.nodes[0].fresh)
	if err != nil {
		return nil, err
	}
	order := slices.Clone(d.nodes)
	slices.SortStableFunc(order, func(a, b *node) int {
		switch info.Leader {
		case a.id:
			return 1
		case b.id:
			return -1
		}
		return 0
	})
	return order, nil
}

func (d *demo) startLoad(ctx context.Context) error {
	d.load = startLoad(ctx, "load", pace, d.nodes, d.client)
	if d.broken == breakLeading {
		d.load.writeAt(d.watch.leader)
	}
	if d.broken == breakErrors || d.broken == breakLeading {
		return d.Baseline(ctx)
	}
	return nil
}

// endLoad stops the clients, records their results, and checks that the members have every acknowledged write.
func (d *demo) endLoad(ctx context.Context) error {
	d.load.end()
	d.sum.Writes = d.load.writes
	d.sum.Reads = d.load.reads
	d.sum.Gap = ms(d.load.gap)
	d.sum.GapAt = d.load.gapAt
	d.sum.ReadsMissing = d.load.missing
	var err error
	d.sum.Lost, d.sum.FirstLost, err = d.load.lost(ctx, d.reachable(ctx))
	return err
}

// reachable returns all nodes. With a faulty release, it omits those that do not respond.
func (d *demo) reachable(ctx context.Context) []*node {
	if breaks[d.broken].fault == faults.None {
		return d.nodes
	}
	return slices.DeleteFunc(slices.Clone(d.nodes), func(n *node) bool {
		_, err := n.info(ctx, n.fresh)
		return err != nil
	})
}

// client returns an HTTP client that trusts the demo's CA.
func (d *demo) client(fresh bool) *http.Client {
	return show.Client(fresh, web.Trust(filepath.Join(d.Dir, "m1", "data")))
}

// stop stops the clients, the observer and all servers.
func (d *demo) stop() {
	if d.load != nil {
		d.load.abort()
	}
	d.watch.end()

	var stopping sync.WaitGroup
	for _, n := range d.nodes {
		stopping.Go(n.stop)
	}
	stopping.Wait()
}
