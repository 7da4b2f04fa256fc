package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
)

// The demo's supervisor waits this long before it restarts a server that has exited or was killed. The second delay
// gives the other members time to notice.
const (
	supervisorPause = 300 * time.Millisecond
	killedPause     = 3 * time.Second
)

// A node is a member in the demo: a supervised process with its own binary and data directory.
type node struct {
	member
	dir       string
	binary    string
	args      []string
	env       []string // added to the environment
	caller    *show.Caller
	fresh     *http.Client       // uses a new connection for each request
	kept      *http.Client       // reuses connections, for polling
	onRestart func(restarts int) // called when the supervisor restarts the process; may be nil

	mu       sync.Mutex
	process  *show.Process
	stopping bool
	killed   bool
	restarts int // number of restarts by the supervisor
}

// nodeInfo is a member's response to GET /api/v3/info.
type nodeInfo struct {
	ID      string `json:"id"`
	Version string `json:"version"`
	PID     int    `json:"pid"`
	Boot    string `json:"boot"`
	Role    string `json:"role"`
	Leader  string `json:"leader"`
	Term    uint64 `json:"term"`
}

func (n *node) info(ctx context.Context, client *http.Client) (nodeInfo, error) {
	var i nodeInfo
	return i, n.caller.Call(ctx, client, http.MethodGet, "/api/v3/info", "", &i)
}

// values asks the member for all keys with a prefix, and their values.
func (n *node) values(ctx context.Context, prefix string) (map[string]string, error) {
	var v struct{ Values map[string]string }
	return v.Values, n.caller.Call(ctx, n.fresh, http.MethodGet, "/api/v3/kv?prefix="+prefix, "", &v)
}

func (n *node) start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stopping = false
	return n.startLocked()
}

func (n *node) startLocked() error {
	cmd := exec.Command(n.binary, n.args...)
	cmd.Dir = n.dir
	cmd.Env = append(os.Environ(), n.env...)
	p, err := show.Start(cmd, filepath.Join(n.dir, product+".log"))
	if err != nil {
		return err
	}

	n.process = p
	go n.supervise(p)
	return nil
}

// supervise waits for p to exit, and restarts the server unless it was stopped on purpose.
func (n *node) supervise(p *show.Process) {
	<-p.Ended
	n.mu.Lock()
	pause := supervisorPause
	if n.killed {
		pause = killedPause
		n.killed = false
	}
	n.mu.Unlock()
	time.Sleep(pause)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.stopping || n.process != p {
		return
	}
	n.restarts++
	if n.onRestart != nil {
		n.onRestart(n.restarts)
	}
	n.startLocked() // after an error, the demo notices that the server does not respond
}

// stop stops the server, and keeps the supervisor from restarting it.
func (n *node) stop() {
	if p := n.unsupervise(); p != nil {
		p.Stop()
	}
}

// unsupervise keeps the supervisor from restarting the server, and returns its process, if it has been started.
func (n *node) unsupervise() *show.Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stopping = true
	return n.process
}

// kill kills the server with SIGKILL. The supervisor restarts it.
func (n *node) kill() {
	n.mu.Lock()
	p := n.process
	n.killed = true
	n.mu.Unlock()
	p.Kill()
}

func (n *node) running() *show.Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process
}

// awaitServing waits until the member answers a read, for which it has to have caught
// up with its cluster.
func (n *node) awaitServing(ctx context.Context) error {
	err := n.running().Await(ctx, time.Minute, func(ctx context.Context) error {
		_, err := n.values(ctx, "none")
		return err
	})
	if err != nil {
		return fmt.Errorf("%s: %w", n.id, err)
	}
	return nil
}
