package httpapi_test

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

func TestMain(m *testing.M) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(4)
	os.Exit(m.Run())
}

// browser starts a browser, or skips the test in short mode.
func browser(t *testing.T) *browsertest.Browser {
	t.Helper()
	tiertest.Need(t, tiertest.CI)
	if testing.Short() {
		t.Skip("starts a browser")
	}
	return browsertest.Start(t, browsertest.Config{})
}

const pageAt = "/api/v3/system/upgrade/"

// showing returns the API of u, with the page.
func showing(t *testing.T, u httpapi.Upgrader) http.Handler {
	t.Helper()
	return handler(t, pageConfig(func(c *httpapi.Config) { c.Upgrader = u }))
}

// openPage serves h, and opens its page in a new browser.
func openPage(t *testing.T, h http.Handler) *browsertest.Browser {
	t.Helper()
	s, b := serve(t, h), browser(t)
	b.Open(s.URL + pageAt)
	return b
}

// Every state renders on a desktop and a phone, with each button in its slot.
func TestPageStates(t *testing.T) {
	t.Parallel()
	f := newShown(pageStates()["none"])
	b := openPage(t, showing(t, f))
	check := axe(t, b)
	slots := map[string]string{}
	stays := func(where string) {
		check(where)
		for slot, place := range browsertest.Eval[map[string]string](b, `Object.fromEntries([...$('actions').children].map(b =>
			[innerWidth + ' ' + b.style.gridArea, [b.offsetLeft, b.offsetTop, b.offsetWidth, b.offsetHeight].join()]))`) {
			if slots[slot] = cmp.Or(slots[slot], place); slots[slot] != place {
				t.Errorf("%s: the button in %s has moved from %s to %s", where, slot, slots[slot], place)
			}
		}
	}
	const running = "Pause, Roll back now, Cancel"
	for _, c := range []struct {
		state, tone, buttons string
		wantText             []string
	}{
		{"none", "good", "Upload a release, Roll back, Commit",
			[]string{"All members run 1.1.0", "started by admin (local user deploy): “ticket 4711”", "m2 rolled back to 0.9.0"}},
		{"left", "good", "Upload a release, Commit", []string{"left\n"}},
		{"migrating", "bad", "Upload a release", []string{"No member is serving", "Next: install a fixed release", "If 1.2.0 did not change the schema"}},
		{"offered", "bad", "Download release", []string{"A withdrawn release is running", "Next: install 1.1.0",
			"1.0.0 was withdrawn: <b>loses</b> data", "1.1.0 is available"}},
		{"staged", "calm", "Start, Discard", []string{"The upgrade to 1.1.0 is staged"}},
		{"working", "calm", running, []string{"2 of 3 members are serving (m3: restarting). No action is required.",
			"1 of 3 members done", "about 20 min left"}},
		{"trial", "calm", running, []string{"3 of 3 members are serving. No action is required.", "healthy, on trial for"}},
		{"unready", "waits", running, []string{"m3 has not become healthy on 1.1.0", "no index", "it rolls back to 1.0.0 in"}},
		{"killed", "bad", running, []string{"m3 is not responding after its restart into 1.1.0", "Nothing listens there", "upgrade put-back"}},
		{"paused", "waits", "Resume, Roll back now, Cancel", []string{"Paused by admin"}},
		{"wave", "waits", running, []string{"1 of 5 members done, 1 failed, wave 2 of 3", "m4 failed its upgrade"}},
		{"waiting", "bad", running, []string{"no response for 4 min", "Connection refused",
			"m3 may not restart while m2 does not answer", "m1 needs a new certificate", "Or instead:", "Continue without m2"}},
		{"hangs", "waits", running, []string{"m2 is not responding after its restart into 1.1.0", "it rolls back to 1.0.0 in",
			"'/srv/my apps/raftkvd' upgrade put-back"}},
		{"failed", "waits", "Roll back, Upload a release, Retry, Dismiss", []string{"has failed on m3", "1.0.0 was put back there", "panic: <b>index</b>"}},
		{"cancelled", "waits", "Upload a release, Roll back",
			[]string{"The upgrade to 1.1.0 was cancelled", "The versions in use are 1.0.0, 1.1.0."}},
		{"without", "good", "Upload a release, Roll back, Commit, Dismiss",
			[]string{"2 of 3 members done, 1 skipped", "2 members run 1.1.0."}},
		{"finished", "good", "Upload a release, Roll back, Commit, Dismiss", []string{"The upgrade to 1.1.0 has finished", "3 of 3 members done", "1.0.0 is kept for a rollback"}},
	} {
		f.show(pageStates()[c.state])
		b.AwaitText(c.wantText...)
		if got := strings.Join(b.Buttons(), ", "); got != c.buttons || b.Tone() != c.tone {
			t.Errorf("%s: the tone is %s with the buttons %s, want %s with %s", c.state, b.Tone(), got, c.tone, c.buttons)
		}
		if n := browsertest.Eval[int](b, "$('notices').children.length"); n > 0 && c.state == "trial" {
			t.Errorf("%s: there are %d notices beside the headline", c.state, n)
		}
		look(t, b, c.state, stays)
	}
	b.Click("Commit")
	b.AwaitText("Commit this version?")
	look(t, b, "dialog", check)
	quiet(t, b)
}

// A member's turn may be done while the member is not well.
func TestPageShowsNoTroubledMemberAsDone(t *testing.T) {
	t.Parallel()
	status := pageStates()["finished"]
	status.Members[0].Version, status.Members[0].Expected = "1.0.0", "1.1.0"
	status.Alarms = []api.Alarm{{Source: "canary", Version: "1.1.0", Text: "fails a route"}}
	status.Analysis = &api.StatusAnalysis{Alarm: "fails a route", Evidence: tracking.Analysis{
		Member: "m2", Version: "1.1.0", Verdict: tracking.VerdictDegraded, Before: tracking.Traffic{Seconds: 2, Requests: 2}}}

	b := openPage(t, showing(t, newShown(status)))
	b.AwaitText("! does not run 1.1.0", "! done, under an alarm")
	b.Await("!$('members').querySelector('.good') && !$('evidence').querySelector('.charts')")
}

func quiet(t *testing.T, b *browsertest.Browser) {
	t.Helper()
	if errors := b.Errors(); len(errors) > 0 {
		t.Errorf("the console says %q", errors)
	}
}

// look checks that nothing is clipped, and takes screenshots if they were requested.
func look(t *testing.T, b *browsertest.Browser, state string, check func(where string)) {
	t.Helper()
	for _, s := range []struct {
		name          string
		width, height int64
		dark          bool
	}{{"desk", 1200, 640, false}, {"desk-dark", 1200, 640, true}, {"phone", 360, 740, false}, {"phone-dark", 360, 740, true}} {
		b.Size(s.width, s.height, s.dark)
		if wide := browsertest.Eval[int64](b, "document.documentElement.scrollWidth"); wide > s.width {
			t.Errorf("%s, %s: the page is %d wide, and the window %d", state, s.name, wide, s.width)
		}
		check(state + ", " + s.name)
		b.SaveScreenshot(state + "-" + s.name)
	}
}

// axe returns a function that fails the test if axe-core finds an accessibility violation. Only the proof
// tier downloads and runs it.
func axe(t *testing.T, b *browsertest.Browser) func(where string) {
	t.Helper()
	if !tiertest.Runs(t, tiertest.Proof) {
		return func(string) {}
	}
	dir := t.TempDir()
	fetch := exec.Command(hosttest.Tool(t, "npm"), "install", "--prefix", dir, "--no-save", "--ignore-scripts", "axe-core@4.14.2")
	if out, err := fetch.CombinedOutput(); err != nil {
		t.Fatalf("fetch axe-core: %v\n%s", err, out)
	}
	source, err := os.ReadFile(filepath.Join(dir, "node_modules", "axe-core", "axe.min.js"))
	if err != nil {
		t.Fatal(err)
	}
	browsertest.Eval[bool](b, string(source)+";true")
	return func(where string) {
		t.Helper()
		found := browsertest.Eval[struct {
			Passes     int
			Violations []string
		}](b, `axe.run().then(r => ({ Passes: r.passes.length, Violations: r.violations.map(v => v.id + ': ' + v.help + ' ' + v.nodes.map(n => n.html)) }))`)
		if found.Passes < 20 || len(found.Violations) > 0 {
			t.Errorf("%s: %d rules hold, and these do not: %s", where, found.Passes, strings.Join(found.Violations, "\n"))
		}
	}
}

// Read-only callers see the status, but no buttons or commands that would be refused.
func TestPageForReadOnlyCallers(t *testing.T) {
	t.Parallel()
	f := newShown(pageStates()["failed"])
	s := serve(t, handler(t, pageConfig(func(c *httpapi.Config) {
		c.Upgrader = f
		c.Authorize = func(r *http.Request, right httpapi.Right) error {
			switch {
			case r.Header.Get("Authorization") != "Bearer t0ken":
				return fmt.Errorf("no such token: %w", httpapi.ErrUnauthenticated)
			case right != httpapi.RightStatus:
				return errors.New("you may look")
			}
			return nil
		}
	})))
	b := browser(t)
	b.Open(s.URL + pageAt)
	b.Type("#secret", "t0ken")
	b.Click("Log in")
	b.AwaitText("m3: the new binary failed, and was rolled back")
	if buttons := b.Buttons(); len(buttons) > 0 || strings.Contains(b.Text(), "panic") || strings.Contains(b.Text(), "Drop a") {
		t.Errorf("there are the buttons %q, and it says\n%s", buttons, b.Text())
	}
	f.show(pageStates()["hangs"])
	b.AwaitText("m2 is not responding after its restart")
	if buttons := b.Buttons(); len(buttons) > 0 || strings.Contains(b.Text(), "put-back") {
		t.Errorf("there are the buttons %q, and it says\n%s", buttons, b.Text())
	}
}

// The page shows a restart as planned while it takes the usual time. After that, it reports the missing response and
// gives advice.
func TestPageWithoutAnAnswer(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	for _, c := range []struct {
		name     string
		since    time.Duration // time since the restart began
		start    float64       // duration of another member's restart
		wantText []string
	}{
		{"planned", time.Minute, 600, []string{"m1 is restarting, as planned"}},
		{"too-long", time.Minute, 2, []string{"m1 is not responding after its restart", "/opt/raftkvd/raftkvd upgrade put-back"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			status := pageStates()["working"]
			for i := range status.Members {
				status.Members[i].URL = "" // prevent failover
			}
			status.Members[0].State, status.Members[0].Since = "restarting", ago(c.since)
			status.Members[1].Away, status.Members[2] = c.start, upgrade.StatusMember{ID: "m3", Healthy: true, State: "pending"}
			s := serve(t, showing(t, newShown(status)))
			b := browser(t)
			b.Open(s.URL + pageAt)
			b.AwaitText("Connected to m1")
			s.Listener.Close()
			s.CloseClientConnections()
			b.AwaitText(append(c.wantText, "No connection for")...)
			if n := browsertest.Eval[int](b, "$('actions').querySelectorAll('[aria-disabled=false]').length"); n > 0 {
				t.Errorf("nobody answers, and %d buttons can be pressed", n)
			}
			look(t, b, "away-"+c.name, func(string) {})
		})
	}
}

// The page shows what happened to the data, and lists what a commit removes.
func TestPageShowsDataOutcome(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	status := pageStates()["finished"]
	status.Members[1].Data = &api.StatusData{Outcome: "unchecked", Text: "the data were changed by <b>1.1.0</b>", Rest: "/srv/db.saved",
		Copies: []api.DataFile{{Path: "/srv/db.saved", Version: "1.1.0"}}, Aside: []api.DataFile{{Path: "/srv/db.aside"}}}
	b := openPage(t, showing(t, newShown(status)))
	b.AwaitText("The data were changed by <b>1.1.0</b>", "put-back --restore-data")
	b.Click("Commit")
	b.AwaitText("nowhere else, is removed on m2: /srv/db.aside", "removed on m2: /srv/db.saved")
}

// The timeline has the members in the order of their turns, and each phase as long as it was.
func TestPageTimeline(t *testing.T) {
	t.Parallel()
	b := openPage(t, showing(t, newShown(pageStates()["failed"])))
	b.AwaitText("has failed on m3")
	got := browsertest.Eval[string](b, `[...$('members').children].map(tr => tr.key + ':' + [...tr.querySelectorAll('i')].map(i =>
		' ' + i.className + ' ' + Math.round(parseFloat(i.style.left) * .21) + '+' + Math.round(parseFloat(i.style.width || 0) * .21))).join()`)
	// In seconds: the two turns have taken 21.
	if want := "m2: preparing 0+3, away 3+1, trial 4+10,m3: preparing 14+3, away 17+1, trial 18+3, failed 21+0,m1:"; got != want {
		t.Errorf("the timeline is\n%s, want\n%s", got, want)
	}
}

// A fleet of 1,000 is a grid by zone. A change in a few members updates only their cells.
func TestPageOfALargeFleet(t *testing.T) {
	t.Parallel()
	f := newShown(fleetState(1000, 400, 40))
	b := openPage(t, showing(t, f))
	b.AwaitText("400 of 1000 members done", "334 of 334 on 1.1.0", "0 of 333 on 1.1.0", "upgrading: 40", "8 of 40 shown")
	look(t, b, "fleet-1000", axe(t, b))
	browsertest.Eval[bool](b, `window.touched = new Set, new MutationObserver(all => all.forEach(r => touched.add(r.target)))
		.observe($('zones'), { subtree: true, attributes: true, childList: true }), true`)
	f.show(fleetState(1000, 405, 40))
	b.AwaitText("405 of 1000 members done")
	if n := browsertest.Eval[int](b, "[...touched].filter(e => e.tagName === 'I' || e.className === 'cells').length"); n > 13 || n < 10 {
		t.Errorf("10 members in 3 zones have changed, and %d cells and zones were touched", n)
	}
	b.Type("#find", "m977")
	b.AwaitText("1 found", "m977")

	// A member stops, which changes no revision. Its cell is marked, and a click on another cell shows that member.
	f.change(func(s *upgrade.Status) { s.Members[900].Healthy = false })
	b.AwaitText("m901 is not responding", "not serving: 1")
	b.ClickOn(`.cells [title^="m17:"]`)
	b.Await("[...$('members').children].map(tr => tr.key).filter(id => id === 'm17' || id === 'm901').length === 2")
	b.Size(1280, 800, false)
	b.SaveScreenshot("fleet-member-down")

	// An upgraded member under an alarm is not green.
	f.change(func(s *upgrade.Status) { s.Members[4].Bake = &api.StatusBake{Version: "1.1.0", Alarm: "it crashes"} })
	b.AwaitText("with an alarm: 1", "! raised an alarm")
	quiet(t, b)
}

func TestPageShowsARestart(t *testing.T) {
	t.Parallel()
	status := pageStates()["finished"]
	status.RollingRestart = &tracking.Restart{ID: "s1", Status: tracking.Working, Done: 1, Total: 3}
	f := newShown(status)
	h, asked := recordingChanges(t, showing(t, f))
	b := openPage(t, h)
	b.AwaitText("A rolling restart is in progress, 1 of 3 done")
	status.RollingRestart = &tracking.Restart{ID: "s1", Status: tracking.Finished, Result: "restarted <b>3</b>"}
	f.show(status)
	b.AwaitText("The last rolling restart finished", "Restarted <b>3</b>")

	holder := status.Members[1].ID
	status.Members = slices.Clone(status.Members)
	status.Members[1].Healthy = false
	status.RollingRestart = &tracking.Restart{
		ID: "s2", Status: tracking.Working, Drain: true, Named: []string{holder}, Reserved: time.Now(),
		Rules: tracking.Rules{MemberTimeout: time.Hour}, Turn: &tracking.Turn{Member: holder, State: tracking.Restarting},
	}
	f.show(status)
	b.AwaitText("A drain of "+holder+" is waiting for", "stopped after its drain")

	// Cancel ends the drain, and leaves the finished run alone.
	b.Click("Cancel")
	b.AwaitText("no reboot is pending on " + holder)
	confirm(b)
	if got := <-asked; got != "DELETE restart?id=s2" {
		t.Errorf("the request is %s", got)
	}
}
