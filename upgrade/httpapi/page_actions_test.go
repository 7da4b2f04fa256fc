package httpapi_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// The page shows a refusal with its reason and remedy, including commands.
func TestPageExplainsRefusals(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	f := newShown(pageStates()["staged"])
	f.setPlan(api.PlanReport{ID: "p1", To: "1.1.0", Problems: []api.Check{{
		ID: "restart-policy", Member: "m2", Severity: api.Blocker, Title: "systemd does not start the server again <b>ever</b>",
		Fix: api.Fix{Text: "Set Restart=always.", Command: "systemctl edit raftkvd", Where: "m2"}}}}, nil)
	b := openPage(t, showing(t, f))
	b.Click("Start")
	b.AwaitText("The upgrade cannot start yet", "m2: systemd does not start the server again <b>ever</b>", "On m2:", "systemctl edit raftkvd")
	look(t, b, "not-ready", func(string) {})
	b.Click("Back")
	f.setPlan(api.PlanReport{ID: "p2", To: "1.1.0", Ready: true},
		&upgrade.Refusal{Kind: upgrade.Conflict, Reason: "PlanChanged", Message: "the plan is another one by now", Remedy: "look at it again"})
	b.Click("Start")
	b.AwaitText("What to expect")
	b.Click("Start")
	b.AwaitText("The plan is another one by now", "To do: look at it again")
}

// The dialog names the target version and the excluded members, and the request matches it.
func TestPageRollbackMatchesItsDialog(t *testing.T) {
	t.Parallel()
	status := pageStates()["finished"]
	status.Rollback = &api.StatusRollback{To: "1.0.0", Members: []string{"m1", "m2"}, Cannot: []string{"m3"}}
	status.Members[2].Version, status.Members[2].Expected = "1.2.0", "1.1.0"
	status.Feed = &api.StatusFeed{WithdrawnReleases: map[string]string{"1.0.0": "corrupts data"}}
	f := newShown(status)
	b := openPage(t, showing(t, f))
	b.AwaitText("m3 runs 1.2.0, but should run 1.1.0")
	b.Click("Roll back")
	b.AwaitText("Roll back to 1.0.0?", "m3 cannot roll back to 1.0.0, and stays on 1.2.0.", "by its maintainer: corrupts data")
	b.Type("#word", "1.0.0")
	b.Click("Roll back")
	b.Await(`!$('ask').open`)
	f.fake.mu.Lock()
	defer f.fake.mu.Unlock()
	if got := f.rollback; got.To != "1.0.0" || strings.Join(got.Forget, " ") != "m3" {
		t.Errorf("asked for %+v", got)
	}
}

// After a broken fix, the default target is the bad release.
func TestPageRollsBackToTheLastGoodRelease(t *testing.T) {
	t.Parallel()
	status := pageStates()["finished"]
	status.Rollback = &api.StatusRollback{
		To: "1.0.0", Members: []string{"m1", "m2", "m3"}, ByName: []string{"0.9.0"}, LastGood: "0.9.0",
	}
	status.Alarms = []api.Alarm{{Source: "canary", Version: "1.1.0", Text: "fails its requests"}}
	f := newShown(status)
	b := openPage(t, showing(t, f))

	b.AwaitText("Fails its requests")
	b.Click("Roll back")
	b.AwaitText("Roll back to 0.9.0?", "the last good release")
	b.Type("#word", "0.9.0")
	b.Click("Roll back")
	b.Await(`!$('ask').open`)

	f.fake.mu.Lock()
	defer f.fake.mu.Unlock()
	if f.rollback.To != "0.9.0" {
		t.Errorf("asked for %+v", f.rollback)
	}
}

// The dialog offers to skip a skippable check. The request has all entered options and the displayed plan.
func TestPageStartsWithOptions(t *testing.T) {
	t.Parallel()
	status := fleetState(30, 0, 0)
	status.Status, status.Actions, status.Waves = "staged", []string{"start"}, nil
	f := newShown(status)
	f.setPlan(api.PlanReport{ID: "p", To: "1.1.0", Problems: []api.Check{
		{ID: "restart-policy", Member: "m2", Severity: api.Blocker, Title: "nothing starts it again", Skippable: true}}}, nil)
	b := openPage(t, showing(t, f))
	b.Click("Start")
	b.AwaitText("The upgrade cannot start yet")
	b.Tick("Skip the check restart-policy")
	b.AwaitText("What to expect")
	b.Type("#reason", "ticket 12, 5% über")
	b.Tick("Pause after the first")
	b.Type("[name=waves]", "1,25%")
	b.Click("Start")
	want := upgrade.StartOptions{Plan: "p1,25%", Skip: []string{"restart-policy"}, PauseAfter: 1,
		Rollout: tracking.Rollout{Waves: "1,25%"}, Note: tracking.Note{Reason: "ticket 12, 5% über"}}
	got := <-f.starts
	got.By = ""
	if !reflect.DeepEqual(got, want) {
		t.Errorf("started with %+v, want %+v", got, want)
	}
	quiet(t, b)
}

// openForRetries opens the page of f. Each retry succeeds, and its query is sent to the channel.
func openForRetries(t *testing.T, f *pageFake) (*browsertest.Browser, <-chan string) {
	t.Helper()
	h, asked := showing(t, f), make(chan string, 1)
	return openPage(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == pageAt+"retry" {
			asked <- r.URL.RawQuery
			return
		}
		h.ServeHTTP(w, r)
	})), asked
}

// Retrying a binary that was rolled back requires skipping a check, which the page offers.
func TestPageRetriesAfterALocalRollback(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	b, asked := openForRetries(t, newShown(pageStates()["failed"]))
	b.Click("Retry")
	b.Tick("Skip the check failed-before")
	b.Click("Retry")
	if got := <-asked; got != "skip=failed-before" {
		t.Errorf("the retry has the query %q", got)
	}
}

// The page offers to unblock a waiting run, after a typed confirmation.
func TestPageEndsAWait(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	f := newShown(pageStates()["waiting"])
	b, asked := openForRetries(t, f)
	press := func(label, want string) {
		b.Await("!busy")
		b.Click(label)
		b.Await("$('ask').open && $('yes').disabled")
		b.Type("#word", "continue")
		b.Click("Continue")
		if got := <-asked; got != want {
			t.Errorf("%s: the retry has the query %q, want %q", label, got, want)
		}
	}
	press("Continue without m2, if permanently lost (with an outage)", "forget=m2&allow-outage=1")

	status := pageStates()["waiting"]
	status.Run.Forgotten, status.Waiting.Reason, status.Waiting.Because = []string{"m2"}, "QuorumAtRisk", nil
	f.show(status)
	press("Continue (with an outage)", "forget=m2&allow-outage=1")
	quiet(t, b)
}

// Resume takes the place of Pause, so no button can be pressed for a moment after that.
func TestPagePausesOnADoubleClick(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	f := newShown(pageStates()["working"])
	b := openPage(t, showing(t, f))
	b.AwaitText("The upgrade to 1.1.0 is in progress")
	// The server answers at once, and the second click comes as soon as the page has nothing more to wait for but its
	// timer.
	asked := browsertest.Eval[[]string](b, `(async (asked = []) => {
		request = async path => asked.push(path)
		$('actions').firstChild.click()
		await sleep(0)
		status.actions = ['resume']
		draw()
		$('actions').firstChild.click()
		return [$('actions').firstChild.textContent, ...asked.filter(path => path === 'pause' || path === 'resume')]
	})()`)
	if got := strings.Join(asked, " "); got != "Resume pause" {
		t.Errorf("the button, and the requests: %s", got)
	}
}

// Discarding and cancelling use the same request, so the dialog closes if another operator starts the run.
func TestPageClosesAnOutdatedDialog(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	f := newShown(pageStates()["staged"])
	b := openPage(t, showing(t, f))
	b.Click("Discard")
	b.AwaitText("Discard 1.1.0?")
	f.show(pageStates()["working"])
	b.AwaitText("The run has changed while the dialog was open")
	if browsertest.Eval[bool](b, "$('ask').open") {
		t.Error("the question is still open")
	}
}

// A member that has had no turn responds to a cancellation only after another member's turn. The dialog closes sooner.
func TestPageCancelsDuringATurn(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	status := pageStates()["working"]
	f := newShown(status)
	h, asked := showing(t, f), make(chan bool, 1)
	b := openPage(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method != http.MethodDelete:
			h.ServeHTTP(w, r)
		case r.Header.Get("Upgrade-Reason") == "":
			http.Error(w, "", http.StatusServiceUnavailable)
		default:
			asked <- true
			<-t.Context().Done()
		}
	}))
	b.Click("Cancel")
	b.Type("#word", "cancel")
	b.Click("Cancel the upgrade")
	b.Await("$('ask').open && $('refusal').innerText.includes('503')")
	b.Type("#reason", "once more")
	b.Click("Cancel the upgrade")
	<-asked
	status.Phase = new("cancelling")
	f.show(status)
	b.AwaitText("is being cancelled")
	b.Await("!$('ask').open")
	quiet(t, b)
}

// An oversized file is not sent. If a skippable check fails, the operator can skip it and upload again.
func TestPageUploads(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	file := func(name string, size int) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	f := &uploads{pageFake: newShown(pageStates()["none"]), got: make(chan string), answer: make(chan error)}
	b := openPage(t, showing(t, f))
	b.Choose("Upload a release", file("huge.zip", 2<<20))
	b.AwaitText("huge.zip has 2 MiB, and this server accepts archives of up to 1 MiB")
	b.Drop("Drop a signed archive here, or choose a file", file("<b>.zip", 3<<10))
	if got := <-f.got; got != "3072 bytes, skip []" {
		t.Errorf("the first upload: %s", got)
	}
	b.AwaitText("Verifying <b>.zip", "3 KiB of 3 KiB")
	f.answer <- &upgrade.Refusal{Kind: upgrade.NotReady, Reason: "PrerequisiteFailed", Message: "a check fails",
		Checks: []api.Check{{ID: "next-start", Severity: api.Blocker, Title: "it would not start", Skippable: true}}}
	b.Tick("Skip the check next-start")
	b.Click("Upload again")
	if got := <-f.got; got != "3072 bytes, skip [next-start]" {
		t.Errorf("the second upload: %s", got)
	}
	f.show(pageStates()["staged"])
	f.answer <- nil
	b.AwaitText("Start the upgrade to", "What to expect")
	quiet(t, b)
}

// uploads reports each upload to the test, which supplies the result.
type uploads struct {
	*pageFake
	got    chan string
	answer chan error
}

func (f *uploads) Stage(ctx context.Context, body io.Reader, o api.StageOptions) (api.Staged, error) {
	n, _ := io.Copy(io.Discard, body)
	select {
	case f.got <- fmt.Sprintf("%d bytes, skip %v", n, o.Skip):
	case <-ctx.Done():
	}
	select {
	case err := <-f.answer:
		return api.Staged{Run: "r1"}, err
	case <-ctx.Done():
		return api.Staged{}, ctx.Err()
	}
}

// The release of the feed is shown with its notes, as text, and the download is of that release.
func TestPageOffersARelease(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	const notes = "Faster <img src=x>\n\n- and smaller"
	f := &offering{newShown(pageStates()["offered"]), offer{notes: notes, fetched: make(chan string, 1)}}
	b := openPage(t, showing(t, f))
	b.AwaitText("1.1.0 is available", notes)
	look(t, b, "notes", func(string) {})
	b.Click("Download release")
	b.Click("Download")
	if got := <-f.fetched; got != "1.1.0" {
		t.Errorf("the download is of %q", got)
	}
	quiet(t, b)
}

// An offering follows a feed that has 1.1.0.
type offering struct {
	*pageFake
	offer
}

type offer struct {
	api.Feed
	notes   string
	fetched chan string
}

func (f *offering) Feed() api.Feed { return f.offer }

func (o offer) Available(context.Context, bool) (api.StatusFeed, error) {
	return api.StatusFeed{Policy: api.FeedPolicy{Mode: "notify"}, Releases: []api.FeedRelease{{Version: "1.1.0", Notes: o.notes}}}, nil
}

func (o offer) Fetch(_ context.Context, asked api.FetchOptions) (api.FeedDownload, error) {
	o.fetched <- asked.Version
	return api.FeedDownload{}, nil
}
