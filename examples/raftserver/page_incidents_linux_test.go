package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// An operator has the status page of a real cluster, and nothing else.
type operator struct {
	*browsertest.Browser
	f   *fleet
	own *box // the member whose page is open
}

// newOperator starts a cluster, and logs in at the page of a follower.
func newOperator(t *testing.T) *operator {
	tiertest.Need(t, tiertest.Proof)
	g := &group{t: t, size: 3, supervised: true, args: []string{"--member-timeout", "10m"}}
	f := g.start()
	o := &operator{f: f, own: f.follower()}
	o.Browser = browsertest.Start(t, browsertest.Config{Trust: f.pins(), Patience: 90 * time.Second})
	o.Size(1280, 800, false)

	logInAt(t, o.Browser, o.own.node)
	o.AwaitText("3 of 3 members are serving")
	return o
}

// otherFollower returns the member that neither leads nor serves the page.
func (o *operator) otherFollower() *box {
	leader := o.f.leader()
	for _, b := range o.f.boxes {
		if b != leader && b != o.own {
			return b
		}
	}
	return nil
}

// upload makes the next release, and uploads it.
func (o *operator) upload() {
	o.f.next++
	file := filepath.Join(o.f.t.TempDir(), "next.zip")
	o.f.must(os.WriteFile(file, o.f.archive(o.f.next), 0o600))
	o.Choose("Upload a release", file)
}

// awaitMain waits until the highlighted button has the label.
func (o *operator) awaitMain(label string) {
	o.Await("document.querySelector('#actions .main')?.textContent === '" + label + "'")
}

// rollBack rolls back to the first version.
func (o *operator) rollBack() {
	o.Click("Roll back")
	o.AwaitText("This rolls") // the preview
	o.Type("#word", firstVersion)
	o.SaveScreenshot("cluster-rollback")
	o.Click("Roll back")
}

// A rollback is cancelled after its first member. The main button finishes it.
func TestPageFinishesACancelledRollback(t *testing.T) {
	o := newOperator(t)
	o.upload()
	o.Click("Start")
	o.AwaitText("has finished")

	o.f.breakpoints.begin()
	onTrial := o.f.breakpoints.inState("accepting", 0)
	o.rollBack()
	held := o.f.await(onTrial)
	o.Click("Cancel")
	o.Type("#word", "cancel")
	o.Click("Cancel the rollback")
	o.AwaitText("is being cancelled")
	held.release()

	o.AwaitText("The rollback to "+firstVersion+" was cancelled", "Next: finish the rollback")
	o.awaitMain("Roll back")
	o.SaveScreenshot("cluster-rollback-cancelled")
	o.rollBack()
	o.AwaitText("The rollback to "+firstVersion+" has finished", "All members run "+firstVersion)
}

// A member is down. The plan, the start and the result all leave it out.
func TestPageUpgradesWithoutAMember(t *testing.T) {
	o := newOperator(t)
	lost := o.otherFollower()
	lost.kill()
	began := time.Now()
	o.AwaitText(lost.id + " is not responding")
	t.Logf("the page has shown the stopped member after %v", time.Since(began))

	o.upload()
	o.Tick("Exclude " + lost.id)
	o.Click("Upload again")
	o.AwaitText("Allow an outage")
	o.SaveScreenshot("cluster-without-offer")
	if !browsertest.Eval[bool](o.Browser, "form.elements.allow_outage.checked") {
		o.Tick("Allow an outage")
	}
	o.AwaitText("What to expect")
	o.SaveScreenshot("cluster-without-plan")
	order := browsertest.Eval[string](o.Browser, "$('means').querySelector('ol').innerText")
	if strings.Contains(order, lost.id) {
		t.Errorf("the plan has a turn for %s:\n%s", lost.id, order)
	}

	o.Click("Start")
	o.AwaitText("The last upgrade has excluded "+lost.id, "2 of 3 members done, 1 skipped", "2 members run "+versionName(1))
	o.SaveScreenshot("cluster-without-end")
}

// A canary fails. A retry that would fail again is refused in its dialog, and the main button ends the incident.
func TestPageAfterAFailedCanary(t *testing.T) {
	o := newOperator(t)
	o.f.way = faults.ExitsAtOnce
	o.upload()
	o.Click("Start")
	o.AwaitText("has failed on m", "The last output of")
	failedRun := browsertest.Eval[string](o.Browser, "status.run.id")

	o.Click("Retry")
	o.Tick("Skip the check failed-before") // the suggestion has ticked it
	o.Click("Retry")
	o.Await("$('ask').open && $('refusal').innerText")
	o.SaveScreenshot("cluster-retry-refused")
	o.Click("Back")
	o.AwaitText("The last output of")
	if run := browsertest.Eval[string](o.Browser, "status.run.id"); run != failedRun {
		t.Errorf("the refused retry has replaced the run %s by %s", failedRun, run)
	}

	o.awaitMain("Upload a release")
	o.f.way = faults.None
	o.upload()
	o.Click("Start")
	o.AwaitText("has finished", "All members run "+versionName(2))
}

// The page's own server freezes, and later the quorum is lost.
func TestPageThroughOutages(t *testing.T) {
	o := newOperator(t)
	o.own.freeze()
	began := time.Now()
	o.Await("$('hero').dataset.tone !== 'good'")
	t.Logf("the page has not been green after %v", time.Since(began))
	o.AwaitText("while "+o.own.id+" is unreachable", o.own.id+" is not responding")
	t.Logf("the page has shown the frozen member after %v", time.Since(began))

	o.own.thaw()
	o.AwaitText("Connected to "+o.own.id, "3 of 3 members are serving")
	for _, b := range o.f.boxes {
		if b != o.own {
			b.kill()
		}
	}
	o.AwaitText("There is no quorum")
	if buttons := o.Buttons(); len(buttons) > 0 {
		t.Errorf("without a quorum there are the buttons %q", buttons)
	}
	o.SaveScreenshot("cluster-no-quorum")
}
