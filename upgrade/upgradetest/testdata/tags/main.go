// Command tags replicates a set of words with raftnode, for the tests of Rehearse. Any member takes a word on a line,
// and answers with its own copy of the set. FLAW selects a defect of version 1.1.0.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/daemon"
)

const timeout = 2 * time.Second

var (
	version = "dev"
	id      = flag.String("id", "", "this member")
	listen  = flag.String("listen", "", "address for clients")
	bind    = flag.String("raft", "", "address for raft")
	join    = flag.String("join", "", "client address of a member; empty for a new cluster")
	certs   = flag.String("certs", "", "directory with the certificates")
	fixed   = flag.String("fixed", "", "ID=HOST of all members, for a membership with a fixed leader")
)

// has reports whether this binary should show the named flaw, which a test selects for the new version only.
func has(flaw string) bool { return version == "1.1.0" && os.Getenv("FLAW") == flaw }

// main runs one member of a small raft cluster, for tests of Rehearse.
func main() {
	self := daemon.New(daemon.Config{Product: "tags", Version: version, Keys: []string{"release.pub"}})
	flag.Parse()
	must(self.Boot())
	ctx, s := context.Background(), &set{words: map[string]bool{}}
	config := raftnode.Config{ID: *id, Dir: "raft", FSM: s, Peers: self.Peers(), Trust: []raft.ServerID{"m1"}}
	config.Raft = raft.DefaultConfig() // with longer timeouts, so that a busy machine causes no election
	config.Raft.HeartbeatTimeout, config.Raft.ElectionTimeout, config.Raft.LeaderLeaseTimeout = timeout, timeout, timeout
	var err error
	config.TLS, err = raftnode.LoadTLS(*certs+"/ca.pem", *certs+"/member.pem", *certs+"/member.key")
	must(err)
	config.Listener, err = raftnode.Listen(ctx, self.Sockets.File, "peers", *bind)
	must(err)
	static := &cluster.Static{}
	for entry := range strings.SplitSeq(*fixed, ",") {
		if name, host, ok := strings.Cut(entry, "="); ok {
			config.Bootstrap = append(config.Bootstrap,
				raft.Server{ID: raft.ServerID(name), Address: raft.ServerAddress(host + ":7000")})
			m := cluster.Member{ID: cluster.MemberID(name), Addr: "https://" + host + ":7001", Voter: true}
			if name == *id {
				static.Local = m
			} else {
				static.Peers = append(static.Peers, m)
			}
		}
	}
	if *join == "" && *fixed == "" {
		config.Bootstrap = []raft.Server{{ID: raft.ServerID(*id), Address: raft.ServerAddress(*bind)}}
	}
	_, isNew := os.Stat("raft")
	s.node, err = raftnode.Open(ctx, config)
	must(err)
	self.OnStop(s.node.Close)
	if *join != "" && isNew != nil {
		c, err := net.Dial("tcp", *join) // only once, so the first member must be running
		must(err)
		fmt.Fprintln(c, "join", *id, *bind)
		io.Copy(os.Stderr, c)
	}
	up := &self.Upgrade
	up.Tracking, up.MinHealthy = s.node.Tracking(), 300*time.Millisecond
	if *fixed == "" {
		up.Cluster, up.PeerClient = s.node.Membership(), s.node.PeerClient()
	} else {
		must(self.ServePeers(strings.TrimPrefix(static.Local.Addr, "https://"), config.TLS))
		up.Cluster, static.Probe = static, upgrade.PeerProbe(up.PeerClient, "")
	}
	l, err := self.Listen("tcp", *listen)
	must(err)
	self.Add(func() error { return s.serve(l) }, func(context.Context) error { return l.Close() })
	must(self.Run(ctx))
}

type set struct {
	node   *raftnode.Node
	writes atomic.Int64
	mu     sync.Mutex
	words  map[string]bool
}

func (s *set) serve(l net.Listener) error {
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer c.Close()
			line, _ := bufio.NewReader(c).ReadString('\n')
			if err := s.handle(strings.Fields(line)); err != nil {
				fmt.Fprint(c, err)
				return
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			fmt.Fprint(c, "ok ", strings.Join(slices.Sorted(maps.Keys(s.words)), " "))
		}()
	}
}

// handle serves a request to join the cluster or to add a word, and misbehaves as the selected flaw requires.
func (s *set) handle(request []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	leads, format := s.node.Raft().State() == raft.Leader, "1"
	switch {
	case len(request) == 0:
		return nil
	case request[0] == "join":
		return s.node.Join(ctx, raft.ServerID(request[1]), raft.ServerAddress(request[2]), true)
	case leads && has("leader refuses"), leads && has("leader is unreliable") && s.writes.Add(1)%10 == 0,
		!leads && has("follower refuses"):
		return errors.New("refused")
	case leads && has("leader crashes"):
		panic("in the leader's job")
	case !leads && has("follower crashes once") && os.Remove("crash") == nil:
		panic("once")
	case leads && has("leader loses writes"):
		return nil
	case leads && has("new entries"):
		format = "2"
	case has("fatal entries"):
		format = "3"
	}
	_, err := s.node.Apply(ctx, []byte(format+request[0]))
	return err
}

// Apply adds a word to the set. The old version ignores or crashes on newer entry formats, so that tests can simulate
// an incompatible release.
func (s *set) Apply(l *raft.Log) any {
	format, word := l.Data[0], string(l.Data[1:])
	switch {
	case version == "1.0.0" && format == '2':
		return nil
	case version == "1.0.0" && format == '3':
		panic("unknown format")
	case has("rejects entries"):
		return errors.New("cannot decode")
	case has("wrong values"):
		word = strings.ToUpper(word)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.words[word] = true
	return nil
}

// A snapshot is the name of its format, followed by the words.
type snapshot []string

func (s *set) Snapshot() (raft.FSMSnapshot, error) {
	format := "old"
	if has("takes no snapshot") {
		return nil, errors.ErrUnsupported
	} else if has("new snapshots") {
		format = "new"
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.AppendSeq(snapshot{format}, maps.Keys(s.words)), nil
}

func (snapshot) Release() {}

func (words snapshot) Persist(sink raft.SnapshotSink) error {
	if has("cannot persist") {
		return errors.Join(errors.New("cannot encode"), sink.Cancel())
	}
	return errors.Join(json.NewEncoder(sink).Encode(words), sink.Close())
}

func (s *set) Restore(r io.ReadCloser) error {
	var words snapshot
	if err := json.NewDecoder(r).Decode(&words); err != nil {
		return err
	}
	if has("cannot restore") || version == "1.0.0" && words[0] != "old" {
		return errors.New("unknown snapshot format")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.words)
	for _, word := range words[1:] {
		s.words[word] = true
	}
	return nil
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
