package httpapi_test

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

// editingStatus returns h, with each status that it sends changed by edit.
func editingStatus(t *testing.T, h http.Handler, edit func(status map[string]any)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != pageAt+"status" || r.Method != http.MethodGet {
			h.ServeHTTP(w, r)
			return
		}
		answer := httptest.NewRecorder()
		h.ServeHTTP(answer, r)
		maps.Copy(w.Header(), answer.Header())
		w.Header().Del("Content-Length")
		w.WriteHeader(answer.Code)
		if answer.Code != http.StatusOK {
			w.Write(answer.Body.Bytes())
			return
		}

		var status map[string]any
		if err := json.Unmarshal(answer.Body.Bytes(), &status); err != nil {
			t.Error(err)
		}
		edit(status)
		json.NewEncoder(w).Encode(status)
	})
}

// recordingChanges returns h, and a channel with each request that may change something, as "METHOD route body".
func recordingChanges(t *testing.T, h http.Handler) (http.Handler, <-chan string) {
	asked := make(chan string, 16)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route := strings.TrimPrefix(r.URL.RequestURI(), pageAt)
		previews := strings.Contains(route, "plan") || route == "available"
		if r.Method == http.MethodGet || r.Method == http.MethodHead || previews {
			h.ServeHTTP(w, r)
			return
		}

		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if strings.HasPrefix(route, "stage") {
			body = nil
		}
		h.ServeHTTP(w, r)
		asked <- strings.TrimSpace(r.Method + " " + route + " " + string(body))
	}), asked
}

// mainButton returns the label of the highlighted button, or "none".
func mainButton(b *browsertest.Browser) string {
	return browsertest.Eval[string](b, "document.querySelector('#actions .main')?.textContent || 'none'")
}

// confirm types the word that the open dialog asks for, if any, and presses its main button.
func confirm(b *browsertest.Browser) {
	b.Await("$('ask').open")
	word := browsertest.Eval[string](b, "$('typed').hidden ? '' : $('typed').innerText.split(' ')[1]")
	if word != "" {
		b.Type("#word", word)
	}
	b.Click(browsertest.Eval[string](b, "$('yes').textContent"))
}

// Whatever the server suggests first is the main button, and the request has exactly the options of that step.
func TestPageFollowsTheFirstStep(t *testing.T) {
	t.Parallel()
	f := &offering{newShown(pageStates()["none"]), offer{fetched: make(chan string, 1)}}
	f.setPlan(api.PlanReport{ID: "p", To: "1.1.0", Ready: true}, nil)
	var step atomic.Pointer[situation.Step]
	h, asked := recordingChanges(t, editingStatus(t, showing(t, f), func(status map[string]any) {
		meaning := status["situation"].(map[string]any)
		meaning["severity"] = "warning"
		if first := step.Load(); first != nil {
			meaning["next"] = []situation.Step{{Text: "read the log"}, *first, {Text: "or else", Command: []string{"commit"}}}
		}
	}))
	b := openPage(t, h)
	suggest := func(state, command string) {
		step.Store(&situation.Step{Text: "try " + command, Command: strings.Fields(command)})
		f.show(pageStates()[state])
		b.AwaitText("Next: read the log.", "ry "+command)
		b.Await("!busy")
	}

	for _, c := range []struct{ state, command, button, request string }{
		{
			state: "none", command: "rollback --to 0.9.0 --restore-data --skip-check busy", button: "Roll back",
			request: `POST rollback {"to":"0.9.0","skip":["busy"],"restore_data":true}`,
		},
		{
			state: "finished", command: "rollback --forget m3 --allow-outage --waves 1,50% --max-failures 0", button: "Roll back",
			request: `POST rollback {"rollout":{"waves":"1,50%","max_failures":-1},"forget":["m3"],"allow_outage":true,"to":"1.0.0"}`,
		},
		{
			state: "paused", command: "rollback --now", button: "Roll back now",
			request: `POST rollback {"now":true,"to":"1.0.0"}`,
		},
		{
			state: "failed", command: "retry --skip-check failed-before --skip-check next-upgrade", button: "Retry",
			request: `POST retry {"skip":["failed-before","next-upgrade"]}`,
		},
		{
			state: "waiting", command: "retry --forget ID", button: "Retry",
			request: `POST retry {"forget":["m2"]}`,
		},
		{
			state: "staged", command: "start --skip-check server-ready --by-zone", button: "Start",
			request: `POST run {"rollout":{"by_zone":true},"skip":["server-ready"],"plan":"p","pause_after":0}`,
		},
		{
			state: "offered", command: "latest --forget m2 --allow-outage", button: "Download release",
			request: `POST latest {"forget":["m2"],"version":"1.1.0"}`,
		},
		{
			state: "none", command: "restart m2 --installed", button: "Restart",
			request: `POST restart {"members":["m2"],"installed":true}`,
		},
		{
			state: "migrating", command: "cancel --schema-unchanged 1.2.0", button: "Declare unchanged",
			request: `POST schema-unchanged?version=1.2.0`,
		},
		{state: "failed", command: "unstage", button: "Dismiss", request: `DELETE stage`},
		{state: "working", command: "resume", button: "Resume", request: `POST resume`},
	} {
		suggest(c.state, c.command)
		if got := mainButton(b); got != c.button {
			t.Fatalf("%s: the main button is %q, want %q", c.command, got, c.button)
		}
		b.Click(c.button)
		confirm(b)
		if got := <-asked; got != c.request {
			t.Errorf("%s: the request is\n%s, want\n%s", c.command, got, c.request)
		}
		b.Await("!$('ask').open") // the server has accepted it
	}

	// An archive is uploaded with the options that apply to it. The others wait in the dialog of the start.
	suggest("failed", "FILE --forget m3 --allow-outage")
	b.Choose(mainButton(b), archiveFile(t, "fix.zip", 100))
	if got := <-asked; got != "POST stage?forget=m3" {
		t.Errorf("the upload is %s", got)
	}

	// A staged archive that the server advises to replace is discarded first.
	suggest("staged", "FILE")
	b.Choose(mainButton(b), archiveFile(t, "fix.zip", 100))
	if got := <-asked + ", " + <-asked; got != "DELETE stage, POST stage" {
		t.Errorf("the replacement is %s", got)
	}

	// Two steps only ask, and need no confirmation.
	suggest("failed", "check --skip-check busy")
	b.Click("Run the checks")
	if got := <-asked; got != "POST check?skip=busy" {
		t.Errorf("the check is %s", got)
	}
	b.Await("/checks have passed|check has failed/.test($('answer').innerText)")
	suggest("none", "available")
	b.Click("Read the feed")
	b.Await("$('answer').innerText.includes('no newer release')")

	// A step with an option that the page does not know is left to the command.
	suggest("none", "rollback --carefully")
	b.AwaitText("/opt/raftkvd/raftkvd upgrade rollback --carefully")
	if got := mainButton(b); got != "none" {
		t.Errorf("the main button is %q", got)
	}
	quiet(t, b)
}
