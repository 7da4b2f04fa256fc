package kernels

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
)

// A member is one server of examples/internal/raftapp.
type member struct {
	server
	internal string // the address that serves its replica
}

// A replica is what a member reports about itself. It is zero if the member does not respond.
type replica struct {
	Version string
	Items   map[string]json.RawMessage
}

func (m member) replica() replica {
	var r replica
	client := http.Client{Timeout: m.Timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	if body, err := servertest.ReadResponse(client.Get("http://" + m.internal + "/replica")); err == nil {
		m.Must(json.Unmarshal([]byte(body), &r))
	}
	return r
}

func freeAddress(t *testing.T) string {
	l := proctest.Listen(t)
	freeport.Release(l)
	return l.Addr().String()
}

func startCluster(t *testing.T, files releases) []member {
	var members []member
	var flags []string
	for _, id := range []string{"m1", "m2", "m3"} {
		s := newServer(t, files, clusterProduct, "RAFTAPP_SWITCHES=slow-machine")
		m := member{server: s, internal: freeAddress(t)}
		m.Label = id
		m.Timeout = 8 * time.Minute // three members share the processors
		m.install()
		members = append(members, m)
		flags = append(flags, fmt.Sprintf("-member=%s,%s,%s", id, freeAddress(t), m.internal))
	}
	for _, m := range members {
		m.start(append([]string{"-id", m.Label, "-http", m.Addr}, flags...)...)
	}
	return members
}

// A writer creates keys through whichever member accepts them.
type writer struct {
	members []member
	target  int // index of the member that gets the next write
	sent    int

	mu           sync.Mutex
	acknowledged []string
}

// write tries one new key. A failed write may have been applied, so its key is not reused.
func (w *writer) write() error {
	time.Sleep(time.Second) // three emulated servers need the processors
	w.sent++
	key := fmt.Sprint("k", w.sent)
	m := w.members[w.target]
	if _, err := m.Request(http.MethodPut, "/keys/"+key, nil); err != nil {
		w.target = (w.target + 1) % len(w.members)
		return err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.acknowledged = append(w.acknowledged, key)
	return nil
}

func (w *writer) keys() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.acknowledged)
}

// Three members upgrade while a client writes, and each has every acknowledged write afterwards.
func clusterUpgrade(t *testing.T, files releases) {
	members := startCluster(t, files)
	first := members[0]
	client := &writer{members: members}
	stop := first.StartTraffic(client.write)
	first.Await("the cluster accepts writes", func() bool { return len(client.keys()) >= 5 })
	for _, m := range members {
		m.Await(m.Label+" is ready", func() bool {
			_, err := m.Get("/healthz")
			return err == nil
		})
	}

	before := len(client.keys())
	command := first.command("upgrade", "--yes", "--timeout", "20m", "./release.zip")
	command.Stdout = t.Output() // the run takes minutes, so show its progress
	command.Stderr = command.Stdout
	first.Must(command.Run())
	during := len(client.keys()) - before
	first.Await("the new version accepts writes", func() bool { return len(client.keys()) > before+during })
	stop()

	keys := client.keys()
	t.Logf("%d writes were acknowledged, %d of them during the upgrade", len(keys), during)
	if during == 0 {
		t.Error("no write has succeeded during the upgrade")
	}
	for _, m := range members {
		m.checkInstalled(newVersion)
		m.checkReplica(keys)
	}
}

// checkReplica wants the member to run the new version, and to have all keys once it has the last one.
func (m member) checkReplica(keys []string) {
	m.Helper()
	var r replica
	m.Await(m.Label+" has the last write", func() bool {
		r = m.replica()
		return r.Items[keys[len(keys)-1]] != nil
	})
	if r.Version != newVersion {
		m.Errorf("%s runs %s, want %s", m.Label, r.Version, newVersion)
	}
	for _, key := range keys {
		if r.Items[key] == nil {
			m.Errorf("%s has lost the write %s", m.Label, key)
		}
	}
}
