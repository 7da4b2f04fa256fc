package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// A cluster consists of three real members and their clients.
type cluster struct {
	testing.TB
	switches, flags []string
	members         []*member
	first           *member // the first leader, which also runs the operator's commands
	clients         clients
	observer
}

// A member is one installation. Its Label is its ID.
type member struct {
	*servertest.Server
	internal string
}

// newCluster starts oldVersion with switches, which "+" separates, and returns once the clients have built a baseline.
func newCluster(t testing.TB, switches string, flags ...string) *cluster {
	c := &cluster{TB: t, switches: strings.Split(switches, "+"), flags: flags}
	if c.has(failOver) {
		c.flags = append(c.flags, "-health-delay=1s") // without it, clients would not notice a restart
	}
	var urls []string
	for _, id := range memberIDs {
		m := &member{servertest.New(t), servertest.FreeAddr(t)}
		m.Label, m.Env, m.Timeout = string(id), []string{"RAFTAPP_SWITCHES=" + strings.Join(c.switches, " ")}, time.Minute
		if c.has(packaged) {
			m.Env = append(m.Env, "RAFTAPP_NO_UPGRADE=1")
		}
		m.Tool = m.Path("raftapp")
		m.Install(builds, oldVersion)
		c.members, urls = append(c.members, m), append(urls, "http://"+m.Addr)
		c.flags = append(c.flags, fmt.Sprintf("-member=%s,%s,%s", id, servertest.FreeAddr(t), m.internal))
	}
	c.api = must(httpapi.NewClient(httpapi.ClientConfig{Servers: urls, Timeout: 3 * time.Second, Retries: -1}))
	t.Cleanup(c.logTranscript)
	c.start(c.members...)
	c.awaitHealthy()
	c.startClients()
	c.awaitWrites(3)
	if c.has(slowRestore) || c.has(onDisk) {
		c.snapshotAll()
	}
	c.awaitWrites(30)
	c.await("a member leads", func() bool { c.first = c.leader(); return c.first != nil })
	for _, m := range c.members {
		m.WriteFile("armed", []byte(c.first.Label), 0o644)
	}
	c.first.CopyFile("release.zip", builds.Archive(t, newVersion))
	return c
}

func (c *cluster) has(name string) bool { return slices.Contains(c.switches, name) }

// supervisor restarts a server, and gives up after many more crashes than the library's StartLimit.
const supervisor = `for start in 1 2 3 4 5 6 7 8; do "$@"; sleep 0.5; done; exit 1`

func (c *cluster) start(members ...*member) {
	for _, m := range members {
		args := append([]string{m.Tool, "-id", m.Label, "-http", m.Addr}, c.flags...)
		if c.has(supervised) {
			args = append([]string{"sh", "-c", supervisor, "supervisor"}, args...)
		}
		m.Start(m.Command(args[0], args[1:]...))
	}
}

func (c *cluster) stopAll() {
	for _, m := range c.members {
		m.Stop()
	}
}

func (c *cluster) snapshotAll() {
	for _, m := range c.members {
		c.await(m.Label+" has a snapshot", func() bool { return call(http.MethodPost, m.internal, "/snapshot") == http.StatusOK })
	}
}

// command runs an upgrade command, which must succeed, and returns its output.
func (c *cluster) command(args ...string) string {
	c.Helper()
	return c.first.Expect(c.first.Upgrade(args...))(0)
}

// upgrade starts the upgrade to newVersion, and does not wait for it.
func (c *cluster) upgrade() {
	c.Helper()
	c.command("stage", "./release.zip")
	c.command("start", "--yes")
}

// leader returns a member that leads, or nil.
func (c *cluster) leader() *member {
	if i := slices.IndexFunc(c.members, func(m *member) bool { return m.replica().Leads }); i >= 0 {
		return c.members[i]
	}
	return nil
}

// count returns how often an event has occurred on the given members.
func count(event string, members ...*member) (n int) {
	for _, m := range members {
		events, _ := os.ReadFile(m.Path("events"))
		n += strings.Count(string(events), event)
	}
	return n
}

func (m *member) health() int { return call(http.MethodGet, m.Addr, "/healthz") }

// A replica is what a member reports on its internal port. It is zero if the member does not respond.
type replica struct {
	Version string
	Leads   bool
	Items   map[string]item
}

func (m *member) replica() (r replica) {
	if res, err := httpClient.Get("http://" + m.internal + "/replica"); err == nil {
		defer res.Body.Close()
		json.NewDecoder(res.Body).Decode(&r)
	}
	return r
}
