package upgradetest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

// A Rehearsal describes the server that [Rehearse] tests. Set Request, Check, and either Revision or Old and New.
//
// In Args, Env, Files and BuildFlags, {addr} stands for the address on which the server must listen, {host} and
// {port} for its parts, {dir} for the working directory, and {key} for a throw-away public key. {host} is a
// loopback IP of this test, on which the server may open more ports. HOME is the working directory.
type Rehearsal struct {
	// Revision is the Git revision of the old version, such as "v1.4.0". The new version is the working tree.
	// Both builds get a throw-away key in place of each public key in the old version's source.
	Revision string
	Package  string // the main package to build; "." if empty

	// BuildFlags are added to go build. The default -ldflags is "-X main.version={version}", where {version} is
	// 1.0.0 for the old version and 1.1.0 for the new one.
	BuildFlags []string

	// Old and New are the paths of prebuilt binaries of the two versions, as an alternative to Revision. They must read
	// their public key from the placeholder {key} in Args, Env or Files. If their keys are compiled in, New must be a
	// signed archive instead.
	Old, New string

	Args  []string          // the server's command-line arguments
	Env   []string          // KEY=value, for the server and its upgrade commands; only PATH is inherited
	Files map[string]string // contents by name, written to the working directory before the first start

	// Request sends one request to the server. It is called in a loop during upgrades and rollbacks, where any
	// error fails the test, and after each start until it succeeds.
	Request func(ctx context.Context, addr string) error

	// Check runs after each step, never at the same time as Request. It should verify the data that its earlier
	// calls wrote, and then write more.
	Check func(ctx context.Context, step Step) error

	// SkipRollback omits the rollback and the second upgrade, for a release with an irreversible migration.
	SkipRollback bool

	// Members is the size of a cluster or fleet, from 3 to 9, or 1 for a cluster of one. Zero means a standalone
	// server. Each member has its own address and directory, and more placeholders:
	//
	//	{member}, {number}  its name and its number: m1 and 1, m2 and 2, and so on
	//	{peers:TEXT}        TEXT for every member, including itself, separated by commas: {peers:{member}={host}:7000}
	//	{join:TEXT}         TEXT for the first member, or nothing on that member; the members then start in order
	//	{certs}             a directory with ca.pem, member.pem and member.key, for mutual TLS
	//
	// Request goes to each member in turn, and after an error it is retried on the next, for up to 30 s. Check is
	// called for every member, and repeated after an error for up to 30 s, since a replica may lag behind. It must
	// therefore verify before it writes.
	Members int
}

// A Step describes a completed step of a rehearsal, and the server that [Rehearsal.Check] should verify after it.
type Step struct {
	// Name is "start", "upgrade", "restart", "rollback" or "second upgrade". Before "upgrade", a cluster also has
	// "old leader" and "new leader", in which the versions are mixed.
	Name string

	Addr   string // the address of the server or cluster member to check
	Dir    string // the working directory of the server to check
	Leader string // the address of the leader; Addr for a standalone server, or if a fleet's leader is outdated
}

const (
	maxMembers   = 9
	seriesLength = 50 // requests in a row that each member must serve while the versions are mixed

	commandTimeout = 3 * time.Minute  // above the default ConfirmTimeout, so that the server reports a hung release
	callTimeout    = 30 * time.Second // limits a start, and one call of Request or Check
	settleTimeout  = time.Minute      // until all members of a cluster are healthy
	attemptTimeout = 10 * time.Second // limits one call of Request, if other members can be tried
	mixedTraffic   = 2 * time.Second  // how long a new leader gets requests while all members are up
	pollInterval   = 250 * time.Millisecond
)

// Rehearse tests a release of a server that uses package httpserver or daemon. It starts the old version in a
// temporary directory, upgrades it under traffic, stops and starts it, rolls it back, and upgrades it again.
// Finally the new version must install a next release. Rehearse logs the failed requests and the longest gap of each
// step, and ends the test at the first step that fails.
//
// In a cluster or fleet, it pauses the first upgrade before the last member, and restarts the leader until each version
// has led. With raft, a member must restore a snapshot of the new version at the restart and after the rollback. If
// none does, Rehearse logs NOT TESTED.
//
// The server's feed is turned off. No process is left behind, even if the test panics or times out.
// On systems other than Linux, the test is skipped.
func Rehearse(t testing.TB, r Rehearsal) {
	t.Helper()
	if err := r.validate(); err != nil {
		t.Fatalf("upgradetest: %v", err)
	}
	h := &rehearser{Rehearsal: r, keys: keyring{}}
	for i := range max(1, r.Members) {
		h.members = append(h.members, &member{Server: servertest.New(t), name: fmt.Sprint("m", i+1)})
		h.members[i].Timeout = commandTimeout + callTimeout
	}
	h.server, h.deployment = h.members[0], standalone{h}
	if r.Members > 1 {
		h.deployment = &clustered{rehearser: h}
	} else if r.Members == 1 {
		t.Log("snapshots NOT TESTED: a cluster of one has no follower to take one")
	}
	if err := h.install(); err != nil {
		t.Fatalf("upgradetest: %v", err)
	}
	d := h.deployment
	h.step("start", h.startAdvice(), d.start, d.verify)
	h.allowMissingDataHook()
	if c, ok := d.(*clustered); ok {
		c.mix()
	}
	h.step("upgrade", "The new version must start, serve the data that the old version wrote, and be able to take the "+
		"next release.", d.upgrade, d.verify)
	if err := h.checkDataHook(); err != nil {
		t.Fatalf("upgradetest: step \"upgrade\" failed: the new version would refuse its next upgrade, because %v", err)
	}
	h.step("restart", "The new version must start without inherited sockets, and recover all data from its files.",
		h.restart, d.verify)
	if !r.SkipRollback {
		h.step("rollback", "The new version must be able to reinstall the old one, which must then serve the data. If the "+
			"cause above is a new data format, keep it backward compatible, or call Started.NoWayBack and set "+
			"Rehearsal.SkipRollback.", d.rollBack, d.verify)
		h.step("second upgrade", "The new version must serve data that the old one changed after a rollback.",
			d.upgrade, d.verify)
	}
	if err := h.nextRelease(); err != nil {
		t.Fatalf("upgradetest: step \"next release\" failed: the new version could not be replaced, so do not publish it. "+
			"It must trust a key that the old version trusts, pass \"upgrade check\", and drain and stop its server.\n%v\n%s",
			err, d.explain("next release", err, ""))
	}
	t.Log("next release: accepted")
}

func (r Rehearsal) validate() error {
	switch built := r.Revision != ""; {
	case r.Request == nil || r.Check == nil:
		return errors.New("set Rehearsal.Request and Rehearsal.Check")
	case built == (r.Old != "") || built == (r.New != ""):
		return errors.New("set either Rehearsal.Revision, or both Rehearsal.Old and Rehearsal.New")
	case r.Members < 0 || r.Members == 2 || r.Members > maxMembers:
		return fmt.Errorf("Rehearsal.Members is %d; use 3 to %d, so that a majority remains while one member restarts, "+
			"or 0 for a standalone server", r.Members, maxMembers)
	}
	return nil
}

// A deployment performs the steps in which a standalone server and a cluster differ.
type deployment interface {
	start() error
	upgrade() error
	rollBack() error
	verify(step string) error                             // calls Check
	explain(step string, err error, advice string) string // refines the advice of a failed step
}

// A rehearser holds the state of one call of Rehearse.
type rehearser struct {
	Rehearsal
	deployment deployment
	members    []*member
	server     *member  // the first member, which takes the commands and holds the builds
	unknown    []string // unrecognized placeholders in the settings
	joining    bool     // the other members join the first one, instead of knowing their peers
	keys       keyring
	release    string         // the archive of the new version
	identity   peerapi.Answer // the new binary's product and version; zero if the user supplied an archive
	signers    []string       // IDs of the keys with which the old version has verified that archive
	summary    string         // describes the traffic of the current step
	tempFiles  int            // the number of files that tempFile has created

	upgradeFlags, rollbackFlags []string // for the commands that leave the old version, and return to it
}

// step runs and verifies one step of the rehearsal, and logs its duration. On failure it ends the test with advice.
func (h *rehearser) step(name, advice string, run func() error, verify func(step string) error) {
	s := h.server
	s.Helper()
	begun := time.Now()
	h.summary = ""
	err := run()
	if err == nil {
		err = verify(name)
	}
	if name == "start" && errors.Is(err, errCheck) {
		advice = "Nothing has been upgraded yet, so the fault is in Check or in the old version. In a cluster, Check must " +
			"verify before it writes, because a follower may lag behind."
	}
	s.Logf("%s: %.1f s%s", name, time.Since(begun).Seconds(), h.summary)
	if err != nil {
		s.Fatalf("upgradetest: step %q failed: %v\n%s", name, err, h.deployment.explain(name, err, advice))
	}
}

var errCheck = errors.New("Rehearsal.Check")

// check calls the user's Check function for member m, with a timeout.
func (h *rehearser) check(step string, m, leader *member) error {
	ctx, cancel := context.WithTimeout(m.Context(), callTimeout)
	defer cancel()
	if err := h.Check(ctx, Step{Name: step, Addr: m.Addr, Dir: m.Dir, Leader: leader.Addr}); err != nil {
		return fmt.Errorf("%w: %w", errCheck, err)
	}
	return nil
}

// request calls the user's Request function for member m, with a timeout.
func (h *rehearser) request(ctx context.Context, m *member, timeout time.Duration) error {
	request := func(ctx context.Context) error { return h.Request(ctx, m.Addr) }
	if err := cutoff.Call(ctx, timeout, request); err != nil {
		return fmt.Errorf("Rehearsal.Request: %w", err)
	}
	return nil
}

// restart stops all members, and then starts them again.
func (h *rehearser) restart() error {
	for _, m := range h.members {
		m.stop()
	}
	return h.deployment.start()
}

// noteUpgrade records which keys signed the installed release, so that the next one can be signed alike. It returns an
// error if the new version has lost the address of its feed for automatic updates. The server only warns of that,
// because a rehearsal turns the feed off.
func (h *rehearser) noteUpgrade(status api.Status) error {
	if status.Run != nil {
		h.signers = status.Run.SignedBy
	}
	for _, line := range status.Transcript.Lines {
		if reportsLostFeed(line.Text) {
			return fmt.Errorf("%s; if that is intended, add next-upgrade to its SkipChecks", line.Text)
		}
	}
	return nil
}

// underTraffic runs action while it calls request in a loop. It fails if the action or any request fails.
func (h *rehearser) underTraffic(request, action func() error) error {
	stop := h.server.StartTraffic(request)
	err := action()
	seen := stop()
	h.summary += fmt.Sprintf(", %d of %d requests failed, longest gap %v",
		seen.Failed, seen.Sent, seen.LongestGap.Round(time.Millisecond))
	if seen.Failed > 0 {
		err = errors.Join(err, fmt.Errorf("%d requests failed, the first in %w", seen.Failed, seen.FirstError))
	}
	return err
}
