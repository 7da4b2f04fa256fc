//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// configure passes the settings to the library.
func (a *app) configure() {
	if names, err := os.ReadFile("keys.conf"); err == nil {
		*a.keys = strings.Fields(string(names))
	}
	a.data.Path = setting("DATA")
	*a.serving = a.beginServing

	configureEngine(a.engine)
	configureRestart(a.restart)
	*a.handOver = handOverConfig()
	a.configureReady()
	a.configureDrain()
	if on("NOTES") {
		a.configureNotes()
	}

	if a.http != nil {
		a.http.Health = setting("HEALTH")
		if on("API") {
			a.http.Admin = func(*http.Request) error { return nil }
		}
	}
}

func configureEngine(c *upgrade.Config) {
	c.MinHealthy = duration("MIN_HEALTHY")
	c.ConfirmTimeout = duration("CONFIRM")
	c.BusyTimeout = duration("BUSY_TIMEOUT")
	c.DrainTimeout = duration("DRAIN_TIMEOUT")
	c.StopTimeout = duration("STOP_TIMEOUT")
	c.ProbeTimeout = duration("PROBE_TIMEOUT")
	c.RestartLease = duration("RESTART_LEASE")
	c.BakeTime = duration("BAKE_TIME")
	if on("IMPATIENT") {
		c.ConfirmTimeout = 3 * time.Second
	}

	if on("UNWATCHED") {
		c.Watch = upgrade.WatchNever
	}
	if on("MEMBER") {
		c.Cluster = cluster.Single("m1", "http://"+setting("ADDR"))
	}
	if on("NEVER_READY") {
		c.Ready = func(context.Context) error { return errors.New("this release is never ready") }
	}
	if on("EVENTS") {
		recordEvents(c)
	}
	if on("FREEZES") {
		c.Logger = freezingLogger{}
		c.Capabilities = freezingCopier{}
	}

	switch setting("READABLE") {
	case "always":
		c.Readable = upgrade.AlwaysReadable
	case "schema":
		c.Readable = readsSchema
	}
}

// readsSchema refuses a version that is older than the one that has last migrated; see MIGRATES.
func readsSchema(_ context.Context, reader string) error {
	if oldest, _ := os.ReadFile("state/schema"); reader < string(oldest) {
		return errors.New("the schema has changed")
	}
	if _, err := os.ReadDir("."); err != nil {
		return errors.New("unable to open database file")
	}
	return nil
}

func configureRestart(c *restart.Config) {
	c.LameDuck = duration("LAME_DUCK")
	c.DrainBound = duration("DRAIN_BOUND")
	c.Quiet = duration("QUIET")
	c.CutRequests = on("CUT_REQUESTS")
	if on("KEEPS_CONNECTIONS") {
		c.CloseAfter = restart.Never
	}
}

// handOverConfig returns nil for a restart by exec. HAND_OVER=release selects a hand-over with the hook Release.
func handOverConfig() *restart.HandOverConfig {
	releases := setting("HAND_OVER") == "release"
	if !on("HAND_OVER") && !releases {
		return nil
	}

	c := &restart.HandOverConfig{ReadyTimeout: duration("READY_TIMEOUT"), Linger: duration("LINGER")}
	c.MaxOld, _ = strconv.Atoi(setting("MAX_OLD"))
	if releases {
		c.Release = doNothing
		c.Reacquire = doNothing
	}
	return c
}

func doNothing(context.Context) error { return nil }

func (a *app) configureDrain() {
	if on("SHUTDOWN_IN_STOP") {
		a.engine.Stop = a.srv.Shutdown
	}
	if !on("OWN_DRAIN") {
		return
	}
	a.engine.Drain = func(ctx context.Context) (func(), error) {
		undo, err := a.sockets.Drain(ctx)
		if err != nil {
			return nil, errors.New(err.Error()) // hides the cause
		}
		return undo, nil
	}
}

// beginServing is the hook Serving.
func (a *app) beginServing() error {
	if on("BROKEN") {
		log.Fatal("cannot open the database")
	}
	if on("PANICS") {
		panic("this release is no good")
	}
	reach("serves")
	pause("begins to serve")

	a.warmth.serving.Store(true)
	if on("PID_LINKS") && *a.handOver != nil {
		os.Symlink(fmt.Sprint(os.Getpid()), version+".pid") // fails for all but the first process of a version
	}
	if on("LEAKS") {
		go leakDescriptors()
	}
	return nil
}
