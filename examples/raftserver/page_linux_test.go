package main

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// pins returns the key digests of the members' certificates, for a browser that does not trust their CA.
func (f *fleet) pins() (pins []string) {
	for _, b := range f.boxes {
		pins = append(pins, pinOf(f.t, b.node))
	}
	return pins
}

// pinOf returns the key digest of the certificate of n.
func pinOf(t *testing.T, n *node) string {
	text, err := os.ReadFile(filepath.Join(n.dir, democerts.CertFile))
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256(cert.RawSubjectPublicKeyInfo)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// logInAt opens the page of n, and logs in.
func logInAt(t *testing.T, b *browsertest.Browser, n *node) {
	users, err := os.ReadFile(filepath.Join(n.dir, "data", "users"))
	if err != nil {
		t.Fatal(err)
	}
	user, password, _ := strings.Cut(strings.TrimSpace(string(users)), ":")
	b.Open(n.url + "/api/v3/system/upgrade/")
	b.Type("#user", user)
	b.Type("#secret", password)
	b.Click("Log in")
}

// The page's own member has this library. It stops, and the page carries on with members of the oldest.
func TestPageFailsOverToTheOldestLibrary(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	c := newTestCluster(t)
	c.begin(releasedBinary(t, committest.Oldest, versionName(0)))
	c.stage(1, faults.None)
	c.run(upgradecmd.CodeOK, c.nodes[0], "start", "--pause-after", "1")
	var pins []string
	for _, n := range c.nodes {
		pins = append(pins, pinOf(t, n))
	}
	config := browsertest.Config{Trust: pins, Patience: waitLimit}
	first := browsertest.Start(t, config)
	logInAt(t, first, c.nodes[0])
	first.AwaitText("Paused", "1 of 3 members done")

	upgraded := browsertest.Eval[string](first, "status.members.find(m => m.state === 'done').id")
	own := c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n.id == upgraded })]
	b := browsertest.Start(t, config)
	logInAt(t, b, own)
	b.AwaitText("Connected to " + own.id)
	own.stop()
	b.AwaitText("while "+own.id+" is unreachable", own.id+" is not responding")

	b.Click("Roll back now")
	b.AwaitText("The members that run another version restart into it")
	b.Click("Back")
	b.Click("Cancel")
	b.Type("#word", "cancel")
	b.Click("Cancel the upgrade")
	b.AwaitText("Cancelled by admin")
	if errors := b.Errors(); len(errors) > 0 {
		t.Errorf("the console says %q", errors)
	}
}

// A member's page shows the whole upgrade. While that member is down, the page uses another one, and its buttons keep
// working.
func TestPage(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	g := &group{t: t, size: 3, args: []string{"--member-timeout", "10m"}} // a member is held for long
	f := g.start()
	f.t = t
	b := browsertest.Start(t, browsertest.Config{Trust: f.pins(), Patience: waitLimit})

	first := f.boxes[slices.IndexFunc(f.boxes, func(b *box) bool { return b != f.leader() })]
	logInAt(t, b, first.node)
	b.Await("performance.getEntriesByName(new URL('login', location).href).length > 0")
	b.Open(first.url + "/api/v3/system/upgrade/") // the login survives this, and is valid at the other members
	b.Size(1200, 640, false)
	b.AwaitText("Connected to " + first.id)

	f.stage()
	away := f.breakpoints.trap(func(p point, _ int) bool { return p.what == "exec" && p.actor == first.id })
	b.AwaitText("is staged")
	b.Click("Start")
	b.AwaitText("goes last")
	b.SaveScreenshot("cluster-plan")
	b.Click("Start")
	held := f.await(away)
	b.AwaitText(", while " + first.id + " is unreachable")
	b.Click("Pause")
	b.Click("Resume")
	b.Await("document.getElementById('log').textContent.includes('resumed by admin')")
	held.release()
	// The headline may be "Work was cut": the page has sent requests to the member while that was held.
	b.AwaitText("Finished after", "✓ done", "Connected to "+first.id)
	b.SaveScreenshot("cluster-finished")
	b.Click("Dismiss")
	b.Click("Dismiss")
	b.AwaitText("No upgrade is in progress")

	f.stage()
	ready := f.breakpoints.inState("prepared", 1)
	b.Click("Start")
	b.Click("Start")
	held = f.await(ready)
	b.AwaitText("1 of 3 members done")
	b.Click("Cancel")
	b.Type("#word", "cancel")
	b.Click("Cancel the upgrade")
	b.Await("!document.getElementById('ask').open")
	held.release()
	b.AwaitText("Cancelled by admin")
	b.SaveScreenshot("cluster-cancelled")
	if errors := b.Errors(); len(errors) > 0 {
		t.Errorf("the console says %q", errors)
	}
}
