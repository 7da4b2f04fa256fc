package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"runtime"
	"time"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/examples/internal/web"
)

// leaderTimeout is how long a request waits for a leader. A leadership transfer takes milliseconds, and an election a
// second or two.
const leaderTimeout = 25 * time.Second

// api serves the key-value store, server information and tokens. Any member accepts any request, and reads are as up to
// date as on the leader.
type api struct {
	*server
	boot  string
	since time.Time
}

func (a *api) mount(mux *http.ServeMux) {
	common := &web.API{Accounts: a.auth, Realm: product, Facts: a.facts}
	common.Mount(mux)

	mux.Handle("GET /api/v3/kv", a.faults.Handler(common.RequireUser(a.list)))
	mux.Handle("GET /api/v3/kv/{key}", a.faults.Handler(common.RequireUser(a.get)))
	mux.Handle("PUT /api/v3/kv/{key}", a.faults.Handler(common.RequireUser(a.put)))
	mux.Handle("POST /api/v3/kv/{key}", a.faults.Handler(common.RequireUser(a.put)))
	mux.Handle("DELETE /api/v3/kv/{key}", a.faults.Handler(common.RequireUser(a.delete)))

	mux.HandleFunc("GET /api/v3/members", common.RequireUser(a.listMembers))
	mux.HandleFunc("POST /api/v3/members/{id}", common.RequireUser(a.forAdmin(a.addMember)))
	mux.HandleFunc("DELETE /api/v3/members/{id}", common.RequireUser(a.forAdmin(a.removeMember)))
}

func (a *api) facts(*http.Request) map[string]any {
	node := a.node.Raft()
	_, leader := node.LeaderWithID()
	return map[string]any{
		"version":  version,
		"features": []string{"two-phase-rolling-upgrades"},
		"os":       runtime.GOOS,
		"arch":     runtime.GOARCH,
		"id":       a.id,
		"pid":      os.Getpid(),
		"boot":     a.boot,
		"since":    a.since.UTC(),
		"keys":     a.machine.len(),
		"role":     node.State().String(),
		"leader":   string(leader),
		"term":     node.CurrentTerm(),
		"applied":  node.AppliedIndex(),
	}
}

func (a *api) get(w http.ResponseWriter, r *http.Request, _ string) {
	if !a.awaitCommitted(w, r) {
		return
	}
	value, ok := a.machine.get(r.PathValue("key"))
	if !ok {
		web.Fail(w, r, http.StatusNotFound, "no such key")
		return
	}
	web.Reply(w, http.StatusOK, map[string]string{"key": r.PathValue("key"), "value": value})
}

func (a *api) list(w http.ResponseWriter, r *http.Request, _ string) {
	if !a.awaitCommitted(w, r) {
		return
	}
	web.Reply(w, http.StatusOK, map[string]any{"values": a.machine.list(r.FormValue("prefix"))})
}

func (a *api) put(w http.ResponseWriter, r *http.Request, _ string) {
	value, ok := web.Value(w, r)
	if !ok {
		return
	}
	key := r.PathValue("key")
	if !a.commit(w, r, change{op: opPut, key: key, value: value}) {
		return
	}
	web.Reply(w, http.StatusOK, map[string]string{"key": key, "value": value})
}

func (a *api) delete(w http.ResponseWriter, r *http.Request, _ string) {
	if !a.commit(w, r, change{op: opDelete, key: r.PathValue("key")}) {
		return
	}
	web.Reply(w, http.StatusNoContent, nil)
}

// awaitCommitted waits until this member has applied every entry that was committed before the request. On failure it
// sends an error response and returns false.
func (a *api) awaitCommitted(w http.ResponseWriter, r *http.Request) bool {
	ctx, cancel := context.WithTimeout(r.Context(), leaderTimeout)
	defer cancel()

	// Barrier fails while the cluster has no leader, so retry until the timeout.
	for {
		err := a.node.Barrier(ctx)
		if err == nil {
			return true
		}

		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			web.Fail(w, r, http.StatusServiceUnavailable, "the cluster has no leader: "+err.Error())
			return false
		}
	}
}

// commit commits c through the current leader. On failure it sends an error response and returns false.
func (a *api) commit(w http.ResponseWriter, r *http.Request, c change) bool {
	ctx, cancel := context.WithTimeout(r.Context(), leaderTimeout)
	defer cancel()

	entry := c.encode()
	if len(entry) > raftnode.MaxCommand {
		message := fmt.Sprintf("key and value together have at most %d bytes", raftnode.MaxCommand)
		web.Fail(w, r, http.StatusRequestEntityTooLarge, message)
		return false
	}

	if _, err := a.node.Apply(ctx, entry); err != nil {
		web.Fail(w, r, http.StatusServiceUnavailable, err.Error())
		return false
	}
	return true
}
