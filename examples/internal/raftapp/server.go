package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

type addresses struct {
	raft     raft.ServerAddress
	internal string
}

// A server answers the requests of one member.
type server struct {
	self    *httpserver.Server
	id      raft.ServerID
	members map[raft.ServerID]addresses
	raft    *raft.Raft
	store   *store
	warm    atomic.Bool // this leader has finished its warm-up
}

var httpClient = &http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// call returns the status of a request, or 502 if there is no response.
func call(method, addr, path string) int {
	res, err := httpClient.Do(must(http.NewRequest(method, "http://"+addr+path, nil)))
	if err != nil {
		return http.StatusBadGateway
	}
	res.Body.Close()
	return res.StatusCode
}

func (s *server) clientRoutes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /keys/{key}", func(w http.ResponseWriter, r *http.Request) {
		if !s.store.contains(r.PathValue("key")) {
			w.WriteHeader(http.StatusNotFound)
		}
	})
	mux.HandleFunc("PUT /keys/{key}", func(w http.ResponseWriter, r *http.Request) {
		_, leader := s.raft.LeaderWithID()
		anotherLeads := leader != s.id && leader != ""
		if has(forwards) && anotherLeads {
			w.WriteHeader(call(http.MethodPut, s.members[leader].internal, r.URL.Path))
			return
		}
		w.WriteHeader(s.write(r.PathValue("key"), fromClient))
	})
	return mux
}

// internalRoutes serves forwarded writes and the test. The library does not measure these requests.
func (s *server) internalRoutes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /keys/{key}", func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(s.write(r.PathValue("key"), fromFollower))
	})
	mux.HandleFunc("GET /replica", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"Version":%q,"Leads":%t,"Items":%s}`, version, s.leads(), s.store.items())
	})
	mux.HandleFunc("POST /snapshot", func(w http.ResponseWriter, _ *http.Request) {
		if err := s.raft.Snapshot().Error(); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	mux.HandleFunc("POST /transfer", func(w http.ResponseWriter, _ *http.Request) {
		if err := s.raft.LeadershipTransfer().Error(); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	return mux
}

// An origin is who has sent a write to this member.
type origin int

const (
	fromClient origin = iota
	fromFollower
)

// write creates a key if this member leads, and returns the status for the client.
func (s *server) write(key string, from origin) int {
	kind := s.entryKind()
	if releaseHas(earlyKind) {
		kind = newKind
	}

	switch {
	case !s.leads():
		return http.StatusMisdirectedRequest
	case s.ready(context.Background()) != nil:
		return http.StatusServiceUnavailable
	case releaseHas(failsWrites), releaseHas(failsForwarded) && from == fromFollower:
		return http.StatusInternalServerError
	}

	err := s.propose(kind, key)
	if errors.Is(err, errExists) {
		return http.StatusConflict
	}
	if err != nil {
		return http.StatusInternalServerError
	}
	return http.StatusOK
}

// propose appends an entry to the log, and returns the error of raft or of Apply.
func (s *server) propose(kind, key string) error {
	future := s.raft.Apply([]byte(kind+" "+key), time.Second)
	if err := future.Error(); err != nil {
		return err
	}

	if r, ok := future.Response().(result); ok {
		return r.err
	}
	err, _ := future.Response().(error)
	return err
}

func (s *server) leads() bool { return s.raft.State() == raft.Leader }

func (s *server) ready(context.Context) error {
	if has(warmsUp) && s.leads() && !s.warm.Load() {
		return errors.New("the leader is warming up")
	}
	return nil
}

// followElections does the work of a new leader.
func (s *server) followElections() {
	for won := range s.raft.LeaderCh() {
		s.warm.Store(false)
		if !won {
			continue
		}
		note(elected)

		// Until the test has named the first leader, an election has no side effects.
		content, _ := os.ReadFile("armed")
		firstLeader := raft.ServerID(content)
		armed := firstLeader != ""

		if armed && has(warmsUp) {
			s.warmUpWhileLeading()
		}
		s.warm.Store(s.leads())

		if armed && has(movesBack) && firstLeader != s.id {
			time.Sleep(3 * time.Second)
			err := s.raft.LeadershipTransferToServer(firstLeader, s.members[firstLeader].raft).Error()
			log.Print("moving leadership back: ", err)
		}
	}
}

// warmUpWhileLeading reports to the library that this member is still starting, until the warm-up is over or it loses
// the leadership.
func (s *server) warmUpWhileLeading() {
	end := time.Now().Add(warmUp)
	for s.leads() && time.Now().Before(end) {
		s.self.Started.StillStarting()
		time.Sleep(time.Second)
	}
}
