package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/upgrade"
)

const (
	demoOld = show.Old
	demoNew = show.New

	demoPatience = 3 * time.Minute // time limit of each wait
)

// demoZones are assigned to the servers round-robin.
var demoZones = []string{"a", "b", "c"}

// A demo upgrades a fleet of real processes, either in waves or while servers leave and join.
type demo struct {
	show.Scene
	size        int
	databaseURL string // the URL from --database
	waves       string // as for upgrade start; "" for one at a time
	broken      string // the fault from --break, if any

	database    database
	servers     []*server
	killed      *server
	balancer    balancer
	load        *show.Load // nil until the clients start
	supervisors sync.WaitGroup
	sum         summary

	// running is the context of the balancer, the supervisors and the clients.
	running     context.Context
	stopRunning context.CancelFunc
}

func (d *demo) openDatabase(ctx context.Context) error {
	if err := d.database.open(ctx, d.databaseURL); err != nil {
		return err
	}
	d.Say("✓", "database  PostgreSQL at %s, schema %s", d.database.where, d.database.schema)
	return nil
}

// build builds the old and the new version.
func (d *demo) build(ctx context.Context) error {
	begin := time.Now()
	var values []string
	kind := faults.Start
	fault := "ends as soon as it serves"
	if d.broken == breakErrors {
		kind = faults.Errors
		fault = "answers every order with 500"
	}
	if d.broken != "" {
		values = append(values, "main.spoilt="+string(kind))
	}
	if err := d.BuildVersions(ctx, "shop", ".", values...); err != nil {
		return err
	}
	d.Say("✓", "built     shop %s and %s from source in %s", demoOld, demoNew, show.Took(begin))
	if d.broken != "" {
		d.Say("!", "spoilt    shop %s %s: only the canary may be touched", demoNew, fault)
	}
	return nil
}

func (d *demo) sign(ctx context.Context) error {
	err := d.Sign(ctx, d.Command)
	fmt.Fprintln(d.Out)
	return err
}

// start runs the fleet and its clients.
func (d *demo) start(ctx context.Context) error {
	d.running, d.stopRunning = context.WithCancel(ctx)
	for range d.size {
		s, err := d.add(ctx)
		if err != nil {
			return err
		}
		if !d.fixedMembership() {
			d.Say("✓", "serving   %s  shop %s, http://%s", s.ID, demoOld, s.addr)
		}
	}
	if d.fixedMembership() {
		d.Say("✓", "serving   m1 to m%d  shop %s, in the zones %s", d.size, demoOld, strings.Join(demoZones, ", "))
	}
	d.Env = []string{"SHOP_DIR=" + d.servers[0].upgrades()} // any server would do
	clients := 4
	if d.broken == breakErrors { // the canary needs enough traffic in a fleet of any size
		clients = d.size
	}
	d.load = startLoad(d.running, clients, 100*time.Millisecond, func() error { return d.balancer.order(d.running) })
	d.Say("✓", "ordering  %d clients that never try again, through a balancer that asks /healthz every %v", clients,
		checkEvery)
	_, err := d.awaitStatus(ctx, "not all servers have joined", func(s upgrade.Status) bool { return s.Versions[demoOld] == d.size })
	return err
}

// add starts another server with the old version, like a machine booted from an image, and adds it to the balancer.
func (d *demo) add(ctx context.Context) (s *server, err error) {
	id := fmt.Sprintf("m%d", len(d.servers)+1)
	s = &server{dir: filepath.Join(d.Dir, id), database: d.database.url, rehearsal: rehearsal{
		ID: id, Schema: d.database.schema, Unwatched: true, CatchUp: true,
		Heartbeat: 500 * time.Millisecond, HealthDelay: 3 * checkEvery, MinHealthy: time.Second,
	}}
	if d.broken == breakErrors {
		s.MinHealthy = 0 // the default trial lasts until there is evidence
	}
	if d.fixedMembership() {
		s.zone = demoZones[len(d.servers)%len(demoZones)]
	}
	addrs, err := show.FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	s.addr = addrs[0]
	if err := errors.Join(s.install(d.Binary, filepath.Join(d.Dir, "release.pub")), s.start()); err != nil {
		return nil, err
	}
	d.servers = append(d.servers, s)
	if err := s.process.Await(ctx, demoPatience, s.health); err != nil {
		return nil, fmt.Errorf("%s does not serve: %w", id, err)
	}
	d.balancer.add(d.running, s)
	return s, nil
}

// begin starts an upgrade that pauses after the first server, so that the next step does not interrupt a turn.
func (d *demo) begin(ctx context.Context) error {
	return d.Operate(ctx, []string{"stage", d.Archive()}, []string{"start", "--pause-after", "1"})
}

// disturb kills a server that still waits for its turn, and adds one.
func (d *demo) disturb(ctx context.Context) error {
	status, err := d.awaitStatus(ctx, "the upgrade does not pause", func(s upgrade.Status) bool {
		pausedAfterFirst := s.Paused != nil && s.Progress.Done > 0
		return pausedAfterFirst || s.Status != "working"
	})
	if err != nil {
		return err
	}

	for _, server := range d.servers[1:] { // the operator's commands use the first server
		pending := slices.ContainsFunc(status.Members, func(m upgrade.StatusMember) bool {
			return m.ID == server.ID && m.State == "pending"
		})
		if pending {
			d.killed = server
		}
	}
	if status.Status != "working" || d.killed == nil {
		return fmt.Errorf("the upgrade did not pause after one server: it is %s", status.Status)
	}
	d.Say("✓", "paused    one server runs %s", demoNew)

	d.balancer.markKilled(d.killed)
	d.killed.process.Kill()
	d.Say("!", "killed    %s  with SIGKILL, before its turn", d.killed.ID)

	added, err := d.add(ctx)
	if err != nil {
		return err
	}
	d.Say("✓", "added     %s  shop %s, http://%s", added.ID, demoOld, added.addr)
	d.sum.Killed = d.killed.ID
	d.sum.Added = added.ID
	return nil
}

// finish resumes the upgrade and waits for its end.
func (d *demo) finish(ctx context.Context) error {
	if err := d.Operate(ctx, []string{"resume"}, []string{"status", "--watch"}); err != nil {
		return err
	}
	_, err := d.awaitEnd(ctx)
	return err
}

// awaitEnd waits for the upgrade to end, records its result in the summary, and returns the status.
func (d *demo) awaitEnd(ctx context.Context) (upgrade.Status, error) {
	ended := func(s upgrade.Status) bool { return s.FinalState != nil }
	status, err := d.awaitStatus(ctx, "the upgrade has not ended", ended)
	if err != nil {
		return status, err
	}

	d.sum.Status = status.Status
	d.sum.FinalState = *status.FinalState
	return status, nil
}

// restartKilled starts the server that was killed, and waits until it has caught up.
func (d *demo) restartKilled(ctx context.Context) error {
	d.balancer.markKilled(nil)
	if err := d.killed.start(); err != nil {
		return err
	}
	begin := time.Now()
	d.Say("✓", "started   %s  again, with shop %s", d.killed.ID, demoOld)
	_, err := d.awaitStatus(ctx, "not all servers catch up", func(s upgrade.Status) bool {
		return s.Versions[demoNew] == len(d.servers) && !slices.ContainsFunc(s.Members, func(m upgrade.StatusMember) bool { return m.OnTrial })
	})
	if err != nil {
		return err
	}
	d.Say("✓", "caught up %s  has installed %s automatically, in %s", d.killed.ID, demoNew, show.Took(begin))
	fmt.Fprintln(d.Out)
	return nil
}

// awaitStatus polls the first server until its status satisfies the condition. problem is the error text for a timeout.
func (d *demo) awaitStatus(ctx context.Context, problem string, is func(upgrade.Status) bool) (s upgrade.Status, err error) {
	err = show.Await(ctx, demoPatience, 250*time.Millisecond, func() (err error) {
		if s, err = d.servers[0].status(ctx); err == nil && !is(s) {
			return errors.New(problem)
		}
		return err
	})
	return s, err
}

// stop stops the clients, the servers and the database.
func (d *demo) stop() {
	if d.stopRunning != nil {
		d.stopRunning()
	}
	d.balancer.checks.Wait()
	d.supervisors.Wait()

	var stopping sync.WaitGroup
	for _, s := range d.servers {
		stopping.Go(s.process.Stop)
	}
	stopping.Wait()
	if err := d.database.close(); err != nil {
		d.sum.Problem("%v", err)
	}
}
