package httpapi_test

import (
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// windows are a laptop and a phone.
var windows = []browsertest.Window{{Width: 1280, Height: 800}, {Width: 360, Height: 640}}

// inView reports whether the operator sees the middle of each element that selector finds, without scrolling.
func inView(b *browsertest.Browser, selector string) bool {
	return browsertest.Eval[bool](b, `(all => all.length > 0 && all.every(e => {
		const r = e.getBoundingClientRect()
		return e.contains(document.elementFromPoint(r.x + r.width / 2, r.y + r.height / 2))
	}))([...document.querySelectorAll('`+selector+`')])`)
}

// The drop zone is far below the header, which shows the progress and the refusal.
func TestPageShowsAnUploadWhereTheOperatorLooks(t *testing.T) {
	t.Parallel()
	status := canaryStates()["failed"]
	status.Members[2].Output = slices.Repeat([]string{"a line of a long panic"}, 20)
	f := &uploads{pageFake: newShown(status), got: make(chan string), answer: make(chan error)}
	b := openPage(t, showing(t, f))

	for _, window := range windows {
		b.Size(window.Width, window.Height, false)
		b.Choose("Drop a signed archive here, or choose a file", archiveFile(t, "unsigned.zip", 100))
		<-f.got
		b.AwaitText("Verifying unsigned.zip")
		if !inView(b, "#state, #bar") {
			t.Errorf("%v: the progress is out of view", window)
		}

		f.answer <- &upgrade.Refusal{Kind: upgrade.Untrusted, Reason: "Unsigned", Message: "the archive is not signed"}
		b.AwaitText("unsigned.zip was refused")
		b.Await("!busy")
		if !inView(b, "#answer p") {
			t.Errorf("%v: the refusal is out of view", window)
		}

		b.Choose("Drop a signed archive here, or choose a file", archiveFile(t, "empty.zip", 0))
		b.AwaitText("empty.zip is empty")
		if !inView(b, "#answer p") {
			t.Errorf("%v: the page's own refusal is out of view", window)
		}
	}
}

// A long plan scrolls, and leaves the fields and the buttons in view.
func TestPageDialogShowsItsFields(t *testing.T) {
	t.Parallel()
	f := newShown(pageStates()["staged"])
	problem := api.Check{ID: "two-voters", Severity: api.Blocker, Title: "Each restart stops writes.", Seen: "there are two voters"}
	var problems []api.Check
	for _, id := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} {
		problems = append(problems, api.Check{ID: id, Severity: api.Warning, Title: "A warning.", Seen: "something was seen"})
	}
	f.setPlan(api.PlanReport{ID: "p", To: "1.1.0", Problems: append(problems, problem)}, nil)
	b := openPage(t, showing(t, f))

	for i, window := range windows {
		b.Size(window.Width, window.Height, false)
		b.Click("Start")
		b.AwaitText("Allow an outage")
		if !inView(b, "#question, #reason, #remedies input, #hold input, #yes, #no") {
			t.Errorf("%v: a field is out of view", window)
		}
		b.SaveScreenshot([]string{"long-dialog-desk", "long-dialog-phone"}[i])
		b.Click("Back")
	}
}
