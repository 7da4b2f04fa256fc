package upgradecmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// A topology is the set of servers in a drill.
type topology int

const (
	clusterOfThree topology = iota
	standalone
	clusterOfTwo
	clusterOfFive
	fleetOfThree
)

const (
	drillTrial   = time.Minute      // Config.ConfirmTimeout
	drillTimeout = 80 * time.Second // Config.MemberTimeout
)

// A drill runs the real commands against real engines in fake time. The members start on 1.0.0, and m1 leads.
type drill struct {
	*testing.T
	cluster *enginetest.Cluster // nil in a fleet
	fleet   *enginetest.Servers
	site    *enginetest.Site

	signers []archive.PrivateKey // of the next archive
	next    string               // the version that FILE stands for
	fixes   []func()             // the manual step, besides the removal of the faults of machines

	mu      sync.Mutex
	faults  []fault
	notices []api.Notice
}

func newDrill(t *testing.T, s adviceScene) *drill {
	time.Sleep(time.Until(begun))
	d := &drill{T: t, site: enginetest.NewSite(t), next: "1.5.0"}
	d.signers = []archive.PrivateKey{d.site.Key}
	edit := func(id string, c *upgrade.Config) {
		c.Keys, c.AllowUnsigned = []archive.PublicKey{d.site.Key.Public()}, false
		c.MinHealthy, c.ConfirmTimeout, c.MemberTimeout = 5*time.Second, drillTrial, drillTimeout
		c.Notify = func(_ context.Context, n api.Notice) error {
			d.locked(func() { d.notices = append(d.notices, n) })
			return nil
		}
		if d.wireFaults(id, c); s.config != nil {
			s.config(d, id, c)
		}
	}
	ids := []string{"m1", "m2", "m3"}
	switch s.on {
	case fleetOfThree:
		d.fleet = enginetest.NewSignedServers(t, edit, ids...)
		return d
	case standalone:
		ids = ids[:1]
	case clusterOfTwo:
		ids = ids[:2]
	case clusterOfFive:
		ids = append(ids, "m4", "m5")
	}
	d.cluster = enginetest.NewClusterWith(t, func(c *upgrade.Config) { edit(string(c.Cluster.Self()), c) }, ids...)
	return d
}

// withLongTimeout is for scenes that last longer than drillTimeout.
func withLongTimeout(_ *drill, _ string, c *upgrade.Config) { c.MemberTimeout = time.Hour }

func (d *drill) locked(do func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	do()
}

func (d *drill) must(err error) {
	if d.Helper(); err != nil {
		d.Fatal(err)
	}
}

func (d *drill) sleep(span time.Duration) {
	time.Sleep(span)
	synctest.Wait()
}

func (d *drill) process(id string) *enginetest.Proc {
	if d.fleet != nil {
		return d.fleet.At(id)
	}
	return d.cluster.At(id)
}

func (d *drill) machine(id string) *enginetest.Machine {
	if d.fleet != nil {
		return d.fleet.Machine(id)
	}
	return d.cluster.Machines[id]
}

// RoundTrip takes a request to m1. The connection breaks when that process ends.
func (d *drill) RoundTrip(r *http.Request) (*http.Response, error) {
	p := d.process("m1")
	h, err := httpapi.New(httpapi.Config{Upgrader: p.Orchestrator,
		Authorize: func(*http.Request, httpapi.Right) error { return nil }})
	if err != nil || p.Ctx.Err() != nil {
		return nil, errors.Join(err, enginetest.ErrUnreachable)
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(p.Ctx, cancel)()
	if r = r.Clone(ctx); r.Body == nil {
		r.Body = http.NoBody
	}
	w := httptest.NewRecorder()
	if h.ServeHTTP(w, r); ctx.Err() != nil {
		return nil, enginetest.ErrUnreachable
	}
	return w.Result(), nil
}

// try runs a command with --yes.
func (d *drill) try(line string, more ...string) *running {
	d.Helper()
	args := append(strings.Fields("upgrade --yes --timeout=10m "+line), more...)
	r := start(d.T, setup{args: args, single: true, config: func(c *Config) {
		c.Product, c.Connect = "kvd", func(_ context.Context, target Target) (httpapi.ClientConfig, error) {
			return httpapi.ClientConfig{Servers: target.Endpoints, HTTP: &http.Client{Transport: d}}, nil
		}
	}})
	r.wait(d.T)
	return r
}

// exits runs a command, and fails the test unless it has that exit code.
func (d *drill) exits(code int, line string, more ...string) *running {
	d.Helper()
	r := d.try(line, more...)
	if r.code != code {
		d.Fatalf("want exit code %d:\n%s", code, r.text())
	}
	return r
}

// prints runs a command, and fails the test unless its output contains want.
func (d *drill) prints(line, want string) {
	d.Helper()
	if text := d.try(line).text(); !strings.Contains(text, want) {
		d.Errorf("want %q:\n%s", want, text)
	}
}

// document returns the output of the status command, which must fail exactly if that is critical or stale.
func (d *drill) document() (doc api.Status) {
	d.Helper()
	r := d.try("status -o json")
	d.must(json.Unmarshal([]byte(r.out.String()), &doc))

	fails := doc.Stale || doc.Situation.Severity == situation.Critical
	if fails == (r.code == CodeOK) || r.code >= CodeStaged && r.code <= CodeWaiting {
		d.Fatalf("exit code %d for the severity %s:\n%s", r.code, doc.Situation.Severity, r.text())
	}
	return doc
}

// check returns the result of one check.
func (d *drill) check(id string) api.Check {
	d.Helper()
	var report api.CheckReport
	r := d.try("check -o json")
	d.must(json.NewDecoder(strings.NewReader(r.out.String())).Decode(&report))
	i := slices.IndexFunc(report.Checks, func(k api.Check) bool { return k.ID == id })
	if i < 0 {
		d.Fatalf("no check %s:\n%s", id, r.text())
	}
	return report.Checks[i]
}

// until lets time pass until the status is as ok requires, and returns it.
func (d *drill) until(what string, ok func(api.Status) bool) api.Status {
	d.Helper()
	for began := time.Now(); time.Since(began) < 12*time.Minute; d.sleep(time.Second/4 + time.Since(began)/8) {
		if p := d.process("m1"); p.Ctx.Err() == nil {
			if s, err := p.Status(d.Context()); err == nil && ok(s) {
				return s
			}
		}
	}
	d.Fatalf("never reached: %s\n%s", what, d.try("status").text())
	return api.Status{}
}

// reach waits until the status shows a reason.
func (d *drill) reach(reason string) {
	d.Helper()
	d.until(reason, func(s api.Status) bool { return showsReason(s, reason) })
}

func showsReason(s api.Status, reason string) bool {
	is := func(text *string) bool { return text != nil && *text == reason }
	waits := func(w *tracking.Waiting) bool { return w != nil && w.Reason == reason }
	if s.RollingRestart != nil && waits(s.RollingRestart.Waiting) {
		return true
	}
	return waits(s.Waiting) || s.Feed != nil && waits(s.Feed.Waiting) || s.Run != nil && is(s.Run.Reason) ||
		slices.ContainsFunc(s.Members, func(m api.StatusMember) bool {
			return is(m.Reason) || m.NotServing == reason && !situation.Working(&s)
		})
}

// settle waits for the end of the run, and for the members to notice it.
func (d *drill) settle() {
	d.Helper()
	d.until("the end of the run", func(s api.Status) bool {
		return !situation.Working(&s) && !situation.Cancelling(&s) && situation.PendingRollback(&s) == nil
	})
	d.sleep(3 * time.Second)
}

// notified fails the test unless a notice of that type and reason is sent.
func (d *drill) notified(typ, reason string) {
	d.Helper()
	d.until("the notice "+typ+" for "+reason, func(api.Status) (sent bool) {
		matches := func(n api.Notice) bool { return n.Type == typ && n.Reason == reason }
		d.locked(func() { sent = slices.ContainsFunc(d.notices, matches) })
		return sent
	})
}

// pack returns the path of a new archive. The counter of 1.N.0 is N+1.
func (d *drill) pack(m archive.Manifest) string {
	m.Product, m.Counter = "kvd", uint64(enginetest.Minor(m.Version)+1)
	data := enginetest.PackedWith(d.T, m, enginetest.Script(m.Version))
	for _, key := range d.signers {
		var signed bytes.Buffer
		d.must(archive.Sign(&signed, bytes.NewReader(data), int64(len(data)), key, ""))
		data = signed.Bytes()
	}
	path := filepath.Join(hosttest.FastDir(d.T), "kvd.zip")
	d.must(os.WriteFile(path, data, 0o600))
	return path
}

func (d *drill) release(version string) string { return d.pack(archive.Manifest{Version: version}) }

// stageExpiring stages an archive of 1.1.0 that expires after that time.
func (d *drill) stageExpiring(after time.Duration) {
	d.exits(CodeOK, "stage", d.pack(archive.Manifest{Version: "1.1.0", Expires: time.Now().Add(after)}))
}

// begin stages a version, and starts the upgrade.
func (d *drill) begin(version string, flags ...string) {
	d.Helper()
	d.exits(CodeOK, "stage", d.release(version))
	d.exits(CodeOK, "start", flags...)
}

// install is begin, and waits for the end of the run, whatever its result.
func (d *drill) install(version string, flags ...string) {
	d.Helper()
	d.begin(version, flags...)
	d.settle()
}

// refusal runs a command, and fails the test unless it is refused for that reason.
func (d *drill) refusal(line, reason string) *api.Refusal {
	d.Helper()
	words := strings.Fields(line + " -o json")
	if i := slices.Index(words, situation.File); i >= 0 {
		words[i] = d.release(d.next)
	}
	r := d.exits(CodeRefused, "", words...)
	var result struct {
		Error struct{ Reason, Member string }
	}
	for lines := json.NewDecoder(strings.NewReader(r.out.String())); lines.More(); {
		d.must(lines.Decode(&result))
	}
	if result.Error.Reason != reason {
		d.Fatalf("want a refusal for %s:\n%s", reason, r.text())
	}
	return &api.Refusal{Reason: reason, Member: result.Error.Member}
}
