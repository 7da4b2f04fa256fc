package httpapi_test

import (
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/browsertest"
	"github.com/leaderlast/leaderlast/internal/hosttest"
	"github.com/leaderlast/leaderlast/internal/proctest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

var (
	full     = flag.Bool("httpapi.full", false, "have axe-core, which npm fetches, look at the status page in each state")
	pictures = flag.String("httpapi.pictures", "", "directory that gets a picture of the status page in each state")
	docs     = flag.Bool("httpapi.docs", false, "take the pictures of docs/page.md anew")
)

func TestMain(m *testing.M) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(4)
	os.Exit(m.Run())
}

// browser starts one, unless there is little time.
func browser(t *testing.T) *browsertest.Browser {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a browser")
	}
	return browsertest.Start(t, browsertest.Config{})
}

const pageAt = "/api/v3/system/upgrade/"

// What each state looks like, on a desk and on a phone.
func TestPageStates(t *testing.T) {
	t.Parallel()
	f := newShown(pageStates()["none"])
	s := serve(t, handler(t, pageConfig(func(c *httpapi.Config) { c.Upgrader = f })))
	b := browser(t)
	b.Open(s.URL + pageAt)
	check := axe(t, b)
	for _, c := range []struct {
		state, says string
		buttons     string
	}{
		{"none", "Nothing is staged", "Roll back, Commit"},
		{"offered", "1.0.0 was withdrawn: <b>loses</b> data", "Commit"},
		{"staged", "Staged, and not started", "Start, Cancel the run"},
		{"working", "Working, 1 of 3 members done", "Pause, Roll back now, Cancel the run"},
		{"wave", "Working, 1 of 5 members done, 1 failed, wave 2 of 3", "Pause, Roll back now, Cancel the run"},
		{"wave", "The upgrade has failed on m4", "Pause, Roll back now, Cancel the run"},
		{"waiting", "m3 may not restart while m2 does not answer", "Pause, Roll back now, Cancel the run"},
		{"waiting", "m2 does not answer: connection refused", "Pause, Roll back now, Cancel the run"},
		{"waiting", "The certificate of m1 ends on", "Pause, Roll back now, Cancel the run"},
		{"hangs", "/opt/raftkvd/raftkvd upgrade put-back", "Pause, Roll back now, Cancel the run"},
		{"failed", "1.0.0 was put back there", "Retry, Roll back, Remove"},
		{"finished", "raftkvd 1.1.0 on m2, m3, m1", "Roll back, Commit, Remove"},
	} {
		f.show(pageStates()[c.state])
		b.Says(c.says)
		if got := strings.Join(b.Buttons(), ", "); got != c.buttons {
			t.Errorf("%s: the buttons are %s, want %s", c.state, got, c.buttons)
		}
		look(t, b, c.state, check)
	}
	b.Click("Commit")
	b.Says("Give up the way back?")
	look(t, b, "dialog", check)
	if errors := b.Errors(); len(errors) > 0 {
		t.Errorf("the console says %q", errors)
	}
}

// look finds that nothing is cut off, and takes pictures if somebody wants them.
func look(t *testing.T, b *browsertest.Browser, state string, check func(where string)) {
	t.Helper()
	for _, s := range []struct {
		name          string
		width, height int64
		dark          bool
	}{{"desk", 1000, 640, false}, {"desk-dark", 1000, 640, true}, {"phone", 360, 740, false}, {"phone-dark", 360, 740, true}} {
		if s.dark && *pictures == "" && !*full {
			continue
		}
		b.Size(s.width, s.height, s.dark)
		if wide := browsertest.Eval[int64](b, "document.documentElement.scrollWidth"); wide > s.width {
			t.Errorf("%s, %s: the page is %d wide, and the window %d", state, s.name, wide, s.width)
		}
		check(state + ", " + s.name)
		if *pictures != "" {
			keep(t, b, filepath.Join(*pictures, state+"-"+s.name+".png"))
		}
		if *docs && state == "waiting" && !s.dark {
			keep(t, b, "../../docs/page-"+s.name+".png")
		}
	}
}

func keep(t *testing.T, b *browsertest.Browser, file string) {
	t.Helper()
	if err := os.WriteFile(file, b.Picture(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// axe returns a function that fails the test where axe-core finds a barrier.
func axe(t *testing.T, b *browsertest.Browser) func(where string) {
	t.Helper()
	if !*full {
		return func(string) {}
	}
	dir := t.TempDir()
	fetch := exec.Command(hosttest.Tool(t, "npm"), "install", "--prefix", dir, "--no-save", "--ignore-scripts", "axe-core@4.14.1")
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

// Who may only look sees all, and no button, nor a command that would be refused.
func TestPageForWhoLooks(t *testing.T) {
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
	b.Says("Log in", "no such token")
	b.Type("#secret", "t0ken")
	b.Click("Log in")
	b.Says("Failed: 1.1.0 ended 3 times on m3")
	if buttons := b.Buttons(); len(buttons) > 0 || strings.Contains(b.Text(), "/opt/raftkvd") {
		t.Errorf("there are the buttons %q, and it says\n%s", buttons, b.Text())
	}
	f.show(pageStates()["working"])
	b.Says("Working, 1 of 3 members done")
	if buttons := b.Buttons(); len(buttons) > 0 {
		t.Errorf("there are the buttons %q", buttons)
	}
}

// A server that restarts is away as planned, for as long as that takes. After that the
// page says that there is no answer, and what to do.
func TestPageWithoutAnAnswer(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		since time.Duration // that it restarts
		start float64       // what that took another member
		says  []string
	}{
		{"planned", time.Minute, 600, []string{"m1 restarts, as planned"}},
		{"too-long", time.Minute, 2, []string{"No answer from m1: ", "What stands here is from", "If m1 hangs, go back to 1.0.0 at once", "raftkvd upgrade put-back"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			status := pageStates()["working"]
			for i := range status.Members {
				status.Members[i].URL = "" // there is nobody else to ask
			}
			status.Members[0].State, status.Members[0].Since = "restarting", ago(c.since)
			status.Members[1].Away = c.start
			s := serve(t, handler(t, pageConfig(func(c *httpapi.Config) { c.Upgrader = newShown(status) })))
			b := browser(t)
			b.Open(s.URL + pageAt)
			b.Says("From m1, live")
			s.Listener.Close()
			s.CloseClientConnections()
			b.Says(append(c.says, "It goes on by itself")...)
			if buttons := b.Buttons(); len(buttons) > 0 {
				t.Errorf("nobody answers, and there are the buttons %q", buttons)
			}
			look(t, b, "away-"+c.name, func(string) {})
		})
	}
}

// What a server refuses is told with its reason and what to do, commands among it.
func TestPageTellsWhyNot(t *testing.T) {
	t.Parallel()
	f := newShown(pageStates()["staged"])
	f.would(upgrade.PlanReport{ID: "p1", To: "1.1.0", Problems: []upgrade.Check{{
		ID: "restart-policy", Member: "m2", Severity: upgrade.Blocker, Title: "systemd does not start the server again <b>ever</b>",
		Fix: upgrade.Fix{Text: "Set Restart=always.", Command: "systemctl edit raftkvd", Where: "m2"}}}}, nil)
	s := serve(t, handler(t, pageConfig(func(c *httpapi.Config) { c.Upgrader = f })))
	b := browser(t)
	b.Open(s.URL + pageAt)
	b.Click("Start")
	b.Says("It cannot start yet", "m2: systemd does not start the server again <b>ever</b>", "On m2:", "systemctl edit raftkvd")
	look(t, b, "not-ready", func(string) {})
	b.Click("Back")
	f.would(upgrade.PlanReport{ID: "p2", To: "1.1.0", Ready: true},
		&upgrade.Refusal{Kind: upgrade.Conflict, Reason: "PlanChanged", Message: "the plan is another one by now", Remedy: "look at it again"})
	b.Click("Start")
	b.Says("Start the upgrade to 1.1.0?")
	b.Click("Start")
	b.Says("the plan is another one by now", "To do: look at it again")
}

// The question names the version and who stays behind, and the request is for exactly that.
func TestPageRollsBackAsItSays(t *testing.T) {
	t.Parallel()
	status := pageStates()["finished"]
	status.Rollback = &upgrade.StatusRollback{To: "1.0.0", Members: []string{"m1", "m2"}, Cannot: []string{"m3"}}
	status.Members[2].Version, status.Members[2].Expected = "1.2.0", "1.1.0"
	f := newShown(status)
	s := serve(t, handler(t, pageConfig(func(c *httpapi.Config) { c.Upgrader = f })))
	b := browser(t)
	b.Open(s.URL + pageAt)
	b.Says("m3 runs 1.2.0, another version than the last run left (1.1.0)")
	b.Click("Roll back")
	b.Says("Roll back to 1.0.0?", "m3 does not keep 1.0.0, and stays on 1.2.0.")
	b.Type("#word", "1.0.0")
	b.Click("Roll back")
	b.Await(`!document.getElementById('ask').open && !document.querySelector('#actions [aria-disabled=true]')`)
	f.fake.mu.Lock()
	defer f.fake.mu.Unlock()
	if got := f.back; got.To != "1.0.0" || strings.Join(got.Forget, " ") != "m3" {
		t.Errorf("asked for %+v", got)
	}
}

// The page says what has become of the data, and names what a commit removes.
func TestPageTellsOfData(t *testing.T) {
	t.Parallel()
	status := pageStates()["finished"]
	status.Members[1].Data = &api.StatusData{Outcome: "unchecked", Text: "the data were changed by <b>1.1.0</b>", Rest: "/srv/db.saved",
		Copies: []api.DataFile{{Path: "/srv/db.saved"}}, Aside: []api.DataFile{{Path: "/srv/db.aside"}}}
	s := serve(t, handler(t, pageConfig(func(c *httpapi.Config) { c.Upgrader = newShown(status) })))
	b := browser(t)
	b.Open(s.URL + pageAt)
	b.Says("m2: the data were changed by <b>1.1.0</b>", "put-back --restore-data")
	b.Click("Commit")
	b.Says("nowhere else, are removed on m2: /srv/db.aside", "removed on m2: /srv/db.saved")
}
