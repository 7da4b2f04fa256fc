// Command raftkv is a small key-value store over raft that upgrades itself, one member at a time. The directory plain
// has the same server without upgrades.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/leaderlast/leaderlast/cluster/raftcluster"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
)

var version = "1.0.0" // go build -ldflags '-X main.version=1.1.0'

func main() {
	self := httpserver.New(httpserver.Config{Product: "raftkv", Version: version, Keys: []string{"release.pub"}})
	peers := raftcluster.TransportConfig{Server: self}
	flag.StringVar(&peers.CAFile, "tls-ca", "", "CA certificate file of the members")
	flag.StringVar(&peers.CertFile, "tls-cert", "", "certificate file of this member")
	flag.StringVar(&peers.KeyFile, "tls-key", "", "private key file of this member")

	id := flag.String("id", "m1", "this member")
	addr := flag.String("http", "127.0.0.1:8081", "where clients find it")
	dir := flag.String("dir", "data", "where it keeps its data")
	members := flag.String("members", "m1=127.0.0.1:7081", "all members, and where they find each other")
	flag.DurationVar(&self.Upgrade.MinHealthy, "min-healthy", 0, "length of a trial; 0 is the library's default")
	flag.Parse()
	self.Dir = existingUpgradeDir(*dir)

	s := &store{values: map[string]string{}}
	if err := s.open(*id, *dir, *members, peers); err != nil {
		log.Fatal(err)
	}
	if err := self.ListenAndServe(&http.Server{Addr: *addr, Handler: s}); err != nil {
		log.Fatal(err)
	}
}

// A store is the state machine, and serves its keys over HTTP.
type store struct {
	raft *raft.Raft

	mu     sync.Mutex
	values map[string]string
}

// open starts raft, with its files in dir.
func (s *store) open(id, dir, members string, peers raftcluster.TransportConfig) error {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(id)
	cluster, bind := parseMembers(members, id)

	advertise, err := net.ResolveTCPAddr("tcp", bind)
	if err != nil {
		return err
	}
	transport, err := raftcluster.NewTransport(bind, advertise, peers)
	if err != nil {
		return err
	}

	snapshots, err := raft.NewFileSnapshotStore(dir, 2, os.Stderr)
	if err != nil {
		return err
	}
	logs, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
	if err != nil {
		return err
	}

	s.raft, err = transport.NewRaft(config, s, logs, logs, snapshots)
	if err != nil {
		return err
	}
	s.raft.BootstrapCluster(cluster) // does nothing where there is a cluster already
	return nil
}

// parseMembers parses a list such as "m1=HOST:PORT,m2=HOST:PORT". It also returns the address of the member id.
func parseMembers(members, id string) (cluster raft.Configuration, bind string) {
	for member := range strings.SplitSeq(members, ",") {
		name, addr, _ := strings.Cut(member, "=")
		server := raft.Server{ID: raft.ServerID(name), Address: raft.ServerAddress(addr)}
		cluster.Servers = append(cluster.Servers, server)
		if name == id {
			bind = addr
		}
	}
	return cluster, bind
}

// ServeHTTP reads a key on any member, and writes one on the leader.
func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPut {
		s.mu.Lock()
		defer s.mu.Unlock()
		fmt.Fprintln(w, s.values[r.URL.Path])
		return
	}

	value, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}

	entry, _ := json.Marshal([]string{r.URL.Path, string(value)}) // cannot fail for strings
	if err := s.raft.Apply(entry, time.Second).Error(); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

// Apply implements raft.FSM.
func (s *store) Apply(l *raft.Log) any {
	var entry []string // the key and the value
	if err := json.Unmarshal(l.Data, &entry); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.values[entry[0]] = entry[1]
	return nil
}

// Snapshot implements raft.FSM.
func (s *store) Snapshot() (raft.FSMSnapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return snapshot(maps.Clone(s.values)), nil
}

// Restore implements raft.FSM.
func (s *store) Restore(r io.ReadCloser) error {
	values := map[string]string{}
	if err := json.NewDecoder(r).Decode(&values); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.values = values
	return nil
}

type snapshot map[string]string

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if err := json.NewEncoder(sink).Encode(s); err != nil {
		sink.Cancel()
		return err
	}
	return sink.Close()
}

func (snapshot) Release() {}
