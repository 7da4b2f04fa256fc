// Command raftkv is a small key-value store over raft that upgrades itself, one member at a time. The directory plain
// has the same server without upgrades.
package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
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

	id := flag.String("id", "m1", "this member")
	addr := flag.String("http", "127.0.0.1:8081", "where clients find it")
	dir := flag.String("dir", "data", "where it keeps its data")
	members := flag.String("members", "m1=127.0.0.1:7081", "all members, and where they find each other")
	certs := flag.String("certs", "", "directory with ca.pem, member.pem and member.key; without it no TLS")
	flag.DurationVar(&self.Upgrade.MinHealthy, "min-healthy", 0, "length of a trial; 0 is the library's default")
	flag.Parse()

	self.Dir = filepath.Join(*dir, "upgrades")
	if err := self.Boot(); err != nil {
		log.Fatal(err)
	}

	s := &store{values: map[string]string{}}
	if err := s.open(self, *id, *dir, *members, *certs); err != nil {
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
func (s *store) open(self *httpserver.Server, id, dir, members, certs string) error {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(id)
	cluster, bind := parseMembers(members, id)

	advertise, err := net.ResolveTCPAddr("tcp", bind)
	if err != nil {
		return err
	}
	toRaft, toMembers, err := listen(bind, advertise, certs)
	if err != nil {
		return err
	}
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:          toRaft,
		MaxPool:         3,
		Timeout:         2 * time.Second,
		MaxRPCsInFlight: 1, // disables raft's pipeline, which can deadlock when the leader changes
	})

	snapshots, err := raft.NewFileSnapshotStore(dir, 2, os.Stderr)
	if err != nil {
		return err
	}
	logs, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
	if err != nil {
		return err
	}

	fsm := raftcluster.Wrap(s)
	s.raft, err = raft.NewRaft(config, fsm, logs, logs, snapshots, transport)
	if err != nil {
		return err
	}
	s.raft.BootstrapCluster(cluster) // does nothing where there is a cluster already

	node, err := raftcluster.Join(raftcluster.JoinConfig{
		Raft:     s.raft,
		Local:    config.LocalID,
		FSM:      fsm,
		Logs:     logs,
		Members:  toMembers,
		Upgrades: self.Peers(), // handles the other members' upgrade requests
	})
	if err != nil {
		return err
	}

	self.Upgrade.Cluster = node.Cluster
	self.Upgrade.Tracking = node.Tracking
	self.Upgrade.PeerClient = node.PeerClient
	self.Upgrade.Stop = func(context.Context) error { return errors.Join(s.raft.Shutdown().Error(), logs.Close()) }
	if certs != "" {
		self.Upgrade.Startable = func(context.Context) error { return verifyCertificate(certs, bind) }
	}
	return nil
}

// verifyCertificate prevents a restart with a half-replaced or invalid certificate.
func verifyCertificate(certs, bind string) error {
	own, keyErr := tls.LoadX509KeyPair(filepath.Join(certs, "member.pem"), filepath.Join(certs, "member.key"))
	chain, chainErr := os.ReadFile(filepath.Join(certs, "member.pem"))
	ca, caErr := os.ReadFile(filepath.Join(certs, "ca.pem"))
	opts := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	if keyErr != nil || !opts.Roots.AppendCertsFromPEM(ca) || !opts.Intermediates.AppendCertsFromPEM(chain) {
		return errors.Join(fmt.Errorf("no usable certificates in %s", certs), keyErr, chainErr, caErr)
	}

	opts.DNSName, _, _ = net.SplitHostPort(bind)
	_, serverErr := own.Leaf.Verify(opts)
	opts.KeyUsages = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	_, clientErr := own.Leaf.Verify(opts)
	return cmp.Or(serverErr, clientErr) // these errors do not block a rollback
}

// listen opens the port of the members, with mutual TLS if there are certificates.
func listen(bind string, advertise net.Addr, certs string) (toRaft, toMembers raft.StreamLayer, err error) {
	if certs == "" {
		return raftcluster.ListenTCP(bind, advertise) // lets anybody in
	}

	own, keyErr := tls.LoadX509KeyPair(filepath.Join(certs, "member.pem"), filepath.Join(certs, "member.key"))
	ca, caErr := os.ReadFile(filepath.Join(certs, "ca.pem"))
	roots := x509.NewCertPool()
	if keyErr != nil || !roots.AppendCertsFromPEM(ca) {
		return nil, nil, errors.Join(fmt.Errorf("no usable certificates in %s", certs), keyErr, caErr)
	}
	return raftcluster.ListenTLS(bind, advertise, &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: roots})
}

// parseMembers parses a list such as "m1=HOST:PORT,m2=HOST:PORT". It also returns the address of the member id.
func parseMembers(members, id string) (cluster raft.Configuration, bind string) {
	for _, member := range strings.Split(members, ",") {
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
