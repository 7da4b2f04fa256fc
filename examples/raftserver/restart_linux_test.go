package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// expectRestart restarts all members, and expects an exit code and texts in the output.
func (c *testCluster) expectRestart(code int, n *node, texts ...string) {
	c.t.Helper()
	out := strings.Join(strings.Fields(c.run(code, n, "restart", "--yes", "--watch")), " ")
	for _, text := range texts {
		if !strings.Contains(out, text) {
			c.t.Errorf("the output lacks %q", text)
		}
	}
}

// edit replaces a file of a member, and returns its previous content.
func (c *testCluster) edit(n *node, name, text string) string {
	c.t.Helper()
	old, err := os.ReadFile(filepath.Join(n.dir, name))
	c.must(err)
	c.must(os.WriteFile(filepath.Join(n.dir, name), []byte(text), 0o600))
	return string(old)
}

// expireAt starts the cluster anew with certificates that expire at the given time. issue replaces a member's files.
func (c *testCluster) expireAt(until time.Time) (issue func(*node, time.Time)) {
	encode := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	public, signer, err := ed25519.GenerateKey(nil)
	c.must(err)
	ca := &x509.Certificate{Subject: pkix.Name{CommonName: "test"}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign, NotBefore: until.AddDate(-1, 0, 0), NotAfter: until.AddDate(9, 0, 0)}
	root, err := x509.CreateCertificate(rand.Reader, ca, ca, public, signer)
	c.must(err)
	issue = func(n *node, until time.Time) {
		old, err := tls.LoadX509KeyPair(filepath.Join(n.dir, democerts.CertFile), filepath.Join(n.dir, democerts.KeyFile))
		c.must(err)
		public, private, err := ed25519.GenerateKey(nil)
		c.must(err)
		leaf := old.Leaf
		leaf.SignatureAlgorithm, leaf.NotBefore, leaf.NotAfter = x509.PureEd25519, ca.NotBefore, until
		cert, err := x509.CreateCertificate(rand.Reader, leaf, ca, public, signer)
		c.must(err)
		key, err := x509.MarshalPKCS8PrivateKey(private)
		c.must(err)
		c.edit(n, democerts.CertFile, encode("CERTIFICATE", cert))
		c.edit(n, democerts.KeyFile, encode("PRIVATE KEY", key))
	}
	c.load.abort()
	for _, n := range c.nodes {
		n.stop()
		c.edit(n, democerts.CAFile, encode("CERTIFICATE", root))
		c.edit(n, "data/server.crt", encode("CERTIFICATE", root))
		issue(n, until)
		n.fresh, n.kept = c.client(true), c.client(false)
		c.must(n.start())
	}
	for _, n := range c.nodes {
		c.must(n.awaitServing(c.t.Context()))
	}
	c.must(c.awaitHealthy(c.t.Context()))
	c.api, err = c.newClient()
	c.must(err)
	c.load = startLoad(c.t.Context(), "renewed", 100*time.Millisecond, c.nodes, c.client)
	c.t.Cleanup(c.load.abort)
	return issue
}

// One restart under write traffic adds a user, renews certificates that block upgrades, and removes a signing key.
func TestRollingRestart(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	c := newTestCluster(t)
	key, err := archive.GenerateKey()
	c.must(err)
	stolen := filepath.Join(c.Dir, "stolen.pub")
	c.must(os.WriteFile(stolen, []byte(key.Public().Text()), 0o600))
	c.memberTimeout, c.memberArgs = time.Hour, []string{"--upgrade-key", stolen}
	c.begin(c.write("first", 0, faults.None))
	issue := c.expireAt(time.Now().Add(30 * time.Minute))
	m1, before := c.nodes[0], c.infos()
	if out := c.run(upgradecmd.CodeRefused, m1, "check"); !strings.Contains(out, "member-certificate") {
		t.Fatal("the certificates do not block an upgrade")
	}

	oldKey, err := os.ReadFile(filepath.Join(m1.dir, democerts.KeyFile))
	c.must(err)
	issue(m1, time.Now().Add(-time.Hour))
	c.expectRestart(upgradecmd.CodeRefused, m1, "has expired")
	renewed := time.Now().AddDate(1, 0, 0).Truncate(time.Second)
	for _, n := range c.nodes {
		issue(n, renewed)
	}
	for name, bad := range map[string]string{democerts.KeyFile: string(oldKey), "data/users": "no password"} {
		n := c.nodes[1] // the member that is asked has good files
		good := c.edit(n, name, bad)
		if out := c.run(upgradecmd.CodeRefused, m1, "restart", n.id, "--yes", "--watch"); !strings.Contains(out, name) {
			t.Errorf("the refusal does not name %s", name)
		}
		c.edit(n, name, good)
	}
	c.restartedOnly(before)

	c.must(os.Remove(stolen))
	for _, n := range c.nodes {
		c.edit(n, "data/users", c.edit(n, "data/users", "")+"guest:secret\n")
	}
	leader := c.leader()
	term := c.infos()[leader.id].Term
	c.expectRestart(upgradecmd.CodeOK, m1)
	c.restartedOnly(before, "m1", "m2", "m3")
	started := map[*node]time.Time{}
	for _, n := range c.nodes {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.url+"/api/v3/info", nil)
		c.must(err)
		req.SetBasicAuth("guest", "secret")
		resp, err := n.fresh.Do(req)
		c.must(err)
		var info struct{ Since time.Time }
		c.must(errors.Join(json.NewDecoder(resp.Body).Decode(&info), resp.Body.Close()))
		started[n] = info.Since
		if until := resp.TLS.PeerCertificates[0].NotAfter; resp.StatusCode != http.StatusOK || !until.Equal(renewed) {
			t.Errorf("%s answers the new user with %s, and its certificate expires at %v", n.id, resp.Status, until)
		}
	}
	last := slices.MaxFunc(c.nodes, func(a, b *node) int { return started[a].Compare(started[b]) })
	if elections := c.infos()[m1.id].Term - term; last != leader && elections <= 1 { // a starved leader may be deposed
		t.Errorf("%s restarted last, but %s was the leader", last.id, leader.id)
	}
	c.run(upgradecmd.CodeOK, m1, "check")
	c.lostNothing(t)
	t.Logf("writes %+v, reads %+v, longest gap %v", c.sum.Writes, c.sum.Reads, c.sum.Gap)
}

// Without the Startable hook, a bad setting on two members takes only the first one down.
func TestRollingRestartStopsAtTheFirstMember(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	c := newTestCluster(t)
	c.memberArgs = []string{"--confirm-timeout", "20s"}
	c.begin(c.write("first", 0, faults.None))
	before, users := c.infos(), ""
	for _, n := range c.nodes[1:] { // the command logs in with the file of m1
		users = c.edit(n, "data/users", "no password")
	}
	out := c.run(upgradecmd.CodeNeedsHands, c.nodes[0],
		"restart", "m2", "m3", "--yes", "--watch", "--skip-check", "next-start")
	r := c.status().RollingRestart
	if r.Reason != reasons.MemberTimeout || r.Turn == nil || !strings.Contains(r.Result, r.Turn.Member) ||
		!strings.Contains(out, "down") {
		t.Fatalf("the restart: %+v", r)
	}
	for _, n := range c.nodes {
		c.edit(n, "data/users", users)
	}
	c.restartedOnly(before, r.Turn.Member)
	c.must(c.awaitHealthy(t.Context()))
	c.lostNothing(t)
}
