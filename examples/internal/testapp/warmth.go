//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync/atomic"
	"time"
)

// A warmth decides whether the process is ready, and whether it can serve its page.
type warmth struct {
	began       time.Time
	coldAtStart bool // the state "starts cold" spares a process that was running before
	serving     atomic.Bool
	readyCalls  atomic.Int64
	pages       atomic.Int64
}

func (a *app) configureReady() {
	a.warmth.began = time.Now()
	a.warmth.coldAtStart = is("starts cold")
	if on("READY_HOOK") {
		a.engine.Ready = a.ready
	}
	if exists("unready.conf") {
		a.engine.Ready = func(context.Context) error { return errors.New("a bad setting") }
	}
}

func (w *warmth) age() time.Duration { return time.Since(w.began) }

// cold reports whether both the Ready hook and the page fail.
func (w *warmth) cold() bool {
	switch {
	case is("is cold"):
		return true
	case w.coldAtStart && is("starts cold"):
		return true
	case is("warms up for 6 s"):
		return w.age() < 6*time.Second
	case is("relapses after 4 s"):
		return w.age() > 4*time.Second
	}
	return false
}

// ready is the Ready hook.
func (a *app) ready(ctx context.Context) error {
	w := &a.warmth
	if w.readyCalls.Add(1) == 4 && is("turns cold") {
		must(os.Rename(stateFile("turns cold"), stateFile("is cold")))
	}
	if is("migrates") {
		must(a.started.NoWayBack(ctx))
	}

	switch {
	case w.cold():
		return fmt.Errorf("the cache is cold after %v", w.age().Truncate(10*time.Second))
	case is("waits for Serving") && !w.serving.Load():
		return errors.New("not serving yet")
	case is("asks its port"):
		return askOwnPort()
	}
	return nil
}

// askOwnPort fails unless this very process answers. Its connection is as brief as possible.
func askOwnPort() error {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + setting("ADDR") + "/ping")
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if answer, _ := io.ReadAll(resp.Body); string(answer) != identity() {
		return fmt.Errorf("%q answers on the port", answer)
	}
	return nil
}

// servePage answers with the version, unless a state makes it fail.
func (a *app) servePage(w http.ResponseWriter, _ *http.Request) {
	switch {
	case is("learns from failures") && a.warmth.pages.Add(1) <= 100:
		a.started.StillStarting()
		w.WriteHeader(http.StatusServiceUnavailable)
	case a.warmth.cold(), is("fails"):
		w.WriteHeader(http.StatusServiceUnavailable)
	case is("answers 500"), is("answers 500 for 8 s") && a.warmth.age() < 8*time.Second:
		w.WriteHeader(http.StatusInternalServerError)
	case is("hangs"):
		select {} // like a deadlocked handler, it ignores the cancellation of its request
	}
	fmt.Fprint(w, version)
}
