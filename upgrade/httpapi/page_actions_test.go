package httpapi_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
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

// A server of version 0.7.0 has no preview. The dialog still names the risks, and the request matches it.
func TestPageRollsBackWithoutAPreview(t *testing.T) {
	t.Parallel()
	status := pageStates()["finished"]
	status.Rollback = &api.StatusRollback{To: "1.0.0", Members: []string{"m1", "m2"}, Cannot: []string{"m3"}}
	status.Members[2].Version, status.Members[2].Expected = "1.2.0", "1.1.0"
	status.Feed = &api.StatusFeed{WithdrawnReleases: map[string]string{"1.0.0": "corrupts data"}}
	h, asked := recordingChanges(t, asVersion070(t, showing(t, newShown(status))))
	b := browser(t)
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	b.Open(s.URL + pageAt)
	b.AwaitText("m3 runs 1.2.0, but should run 1.1.0")
	b.Click("Roll back")
	b.AwaitText("Roll back to 1.0.0?", "m3 cannot roll back to 1.0.0.", "by its maintainer: corrupts data")
	confirm(b)
	if got := <-asked; got != `POST rollback {"forget":["m3"],"to":"1.0.0"}` {
		t.Errorf("the request is %s", got)
	}
}

// The dialog shows what the server says of a rollback with the chosen options: its refusal, or its price.
func TestPageShowsThePreviewOfARollback(t *testing.T) {
	t.Parallel()
	status := pageStates()["finished"]
	status.Members[0].Data = &api.StatusData{Copies: []api.DataFile{{Path: "/srv/db.saved", Version: "1.0.0"}}}
	h, asked := recordingChanges(t, showing(t, needsItsCopy{newShown(status)}))
	b := openPage(t, h)
	b.Size(1280, 800, false)
	b.Click("Roll back")
	b.Type("#word", "1.0.0")
	b.AwaitText("1.0.0 cannot read the data")
	if !browsertest.Eval[bool](b, "$('yes').disabled") {
		t.Error("a refused rollback can be sent")
	}

	b.Tick("Restore the copy of the data")
	b.AwaitText("This rolls <b>m1</b> back.", "Two hours of writes are set aside.", "The file has a typo.")
	b.SaveScreenshot("rollback-preview")
	if !browsertest.Eval[bool](b, "$('yes').disabled && !$('refusal').innerText") {
		t.Error("the old refusal is still there, or the risk needs no confirmation")
	}
	b.Tick("Go ahead despite these warnings")
	b.Click("Roll back")
	if got := <-asked; got != `POST rollback {"restore_data":true,"to":"1.0.0"}` {
		t.Errorf("the request is %s", got)
	}
}

// needsItsCopy refuses a rollback that does not restore the data.
type needsItsCopy struct{ *pageFake }

func (needsItsCopy) PlanRollback(_ context.Context, o api.RollbackOptions) (api.RollbackPlan, error) {
	if !o.RestoreData {
		return api.RollbackPlan{}, &upgrade.Refusal{
			Kind: upgrade.NotReady, Reason: "DataNotReadable", Message: "1.0.0 cannot read the data",
		}
	}
	return api.RollbackPlan{
		Action:   api.RollbackStarts,
		To:       "1.0.0",
		Effects:  []string{"This rolls <b>m1</b> back."},
		Data:     []string{"Two hours of writes are set aside."},
		Warnings: []string{"The file has a typo."},
		Risky:    true,
	}, nil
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

// A refused retry is explained in its dialog, where the operator can change its options.
func TestPageRetriesAfterALocalRollback(t *testing.T) {
	t.Parallel()
	f := &retries{pageFake: newShown(pageStates()["failed"])}
	h, asked := recordingChanges(t, showing(t, f))
	b := openPage(t, h)
	b.Click("Retry")
	b.AwaitText("Try the same binary again.")
	b.Tick("Skip the check failed-before") // the suggestion has ticked it
	b.Click("Retry")
	if got := <-asked; got != "POST retry {}" {
		t.Errorf("the first request is %s", got)
	}

	b.Await("$('ask').open && $('refusal').innerText.includes('has failed before')")
	b.Tick("Skip the check failed-before")
	b.Click("Retry")
	if got := <-asked; got != `POST retry {"skip":["failed-before"]}` {
		t.Errorf("the second request is %s", got)
	}
	b.Await("!$('ask').open")
}

// retries refuses a retry that skips no check.
type retries struct{ *pageFake }

func (f *retries) Retry(_ context.Context, o api.RetryOptions) (string, error) {
	if len(o.Skip) > 0 {
		return "r2", nil
	}
	check := api.Check{ID: "failed-before", Severity: api.Blocker, Title: "The binary has failed before.", Skippable: true}
	return "", &upgrade.Refusal{Kind: upgrade.NotReady, Reason: "PrerequisiteFailed", Message: "a check fails",
		Checks: []api.Check{check}}
}

// The page offers to unblock a waiting run, after a typed confirmation.
func TestPageEndsAWait(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	f := newShown(pageStates()["waiting"])
	h, asked := recordingChanges(t, showing(t, f))
	b := openPage(t, h)
	press := func(label string) {
		b.Await("!busy")
		b.Click(label)
		b.Await("$('ask').open && $('yes').disabled")
		confirm(b)
		if got := <-asked; got != `POST retry {"forget":["m2"],"allow_outage":true}` {
			t.Errorf("%s: the request is %s", label, got)
		}
	}
	press("Continue without m2, if permanently lost (with an outage)")

	status := pageStates()["waiting"]
	status.Run.Forgotten, status.Waiting.Reason, status.Waiting.Because = []string{"m2"}, "QuorumAtRisk", nil
	f.show(status)
	press("Continue (with an outage)")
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
		status.paused = {}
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
	f := &uploads{pageFake: newShown(pageStates()["none"]), got: make(chan string), answer: make(chan error)}
	b := openPage(t, showing(t, f))
	b.Choose("Upload a release", archiveFile(t, "huge.zip", 2<<20))
	b.AwaitText("huge.zip has 2 MiB, and this server accepts archives of up to 1 MiB")
	b.Drop("Drop a signed archive here, or choose a file", archiveFile(t, "<b>.zip", 3<<10))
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

// archiveFile returns the path of a new file with that name and size.
func archiveFile(t *testing.T, name string, size int) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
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

// The release of the feed is shown with its notes, as text. Its download is shown until it fails, or the plan opens.
func TestPageDownloadsARelease(t *testing.T) {
	t.Parallel()
	const notes = "Faster <img src=x>\n\n- and smaller"
	withDownload := func(state string, d api.FeedDownload) upgrade.Status {
		status := pageStates()[state]
		d.Version = "1.1.0"
		d.Size = 8 << 20
		status.Feed = &api.StatusFeed{Latest: "1.1.0", Download: &d, Policy: api.FeedPolicy{Mode: "notify"}}
		return status
	}
	f := &offering{newShown(pageStates()["offered"]), offer{notes: notes, fetched: make(chan string, 1)}}
	b := openPage(t, showing(t, f))
	download := func() {
		b.Click("Download release")
		b.Click("Download")
		if got := <-f.fetched; got != "1.1.0" {
			t.Errorf("the download is of %q", got)
		}
	}
	b.AwaitText("1.1.0 is available", notes)
	look(t, b, "notes", func(string) {})
	download()

	f.show(withDownload("none", api.FeedDownload{Member: "m1", Received: 1 << 20}))
	b.AwaitText("Downloading 1.1.0", "1 MiB of 8 MiB")
	f.change(func(s *upgrade.Status) { s.Feed = withDownload("none", api.FeedDownload{Received: 5 << 20}).Feed })
	b.AwaitText("5 MiB of 8 MiB")
	b.SaveScreenshot("downloading")

	broken := &tracking.Waiting{Reason: "DownloadMismatch", Message: "the file is another one", Do: "ask the maintainer"}
	f.show(withDownload("none", api.FeedDownload{Failed: broken}))
	b.AwaitText("the file is another one", "Ask the maintainer")
	if got := mainButton(b); got != "none" {
		t.Errorf("the page urges %q, which does not help the download", got)
	}
	b.SaveScreenshot("download-failed")

	download()
	f.show(withDownload("staged", api.FeedDownload{Run: "r1"}))
	b.AwaitText("What to expect")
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
