package upgradecmd

import (
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/screen"
)

// The status of a staged release suggests the next command, with or without a terminal. After it expires, the status
// reports that it cannot be started.
func TestStatusOfStaged(t *testing.T) {
	for _, width := range []int{0, 80} {
		for _, gone := range []bool{false, true} {
			change := func(s *script) {
				s.Begin.Status["actions"] = []any{"start", "unstage"}
				if gone {
					s.Begin.Status["actions"], s.Begin.Run["expires"] = []any{"unstage"}, "@-60s"
				}
			}
			r := run(t, setup{script: "alone-staged", single: true, width: width, change: change, args: []string{"upgrade", "status"}})
			text := r.text()
			if r.code != CodeOK || strings.Contains(text, "provd upgrade start") == gone ||
				strings.Contains(text, "provd upgrade check") == gone || !strings.Contains(text, "provd upgrade unstage") ||
				strings.Contains(text, "expired") != gone {
				t.Errorf("width %d, expired: %v: exit code %d\n%s", width, gone, r.code, text)
			}
		}
	}
}

// The status does not suggest starting a release that a member now refuses, for example after its key was removed.
func TestStatusOfStagedAndRefused(t *testing.T) {
	for _, width := range []int{0, 80} {
		change := func(s *script) {
			s.Begin.Status["actions"] = []any{"start", "unstage"}
			s.Begin.Members = map[string]map[string]any{"m1": {"reason": "UnknownKey"}}
		}
		r := run(t, setup{script: "alone-staged", single: true, width: width, change: change, args: []string{"upgrade", "status"}})
		if text := r.text(); strings.Contains(text, "provd upgrade start") || !strings.Contains(text, "provd upgrade unstage") || !strings.Contains(text, "UnknownKey") {
			t.Errorf("width %d: exit code %d\n%s", width, r.code, text)
		}
	}
}

// The expiry includes the time of day if it is today.
func TestExpiryOfToday(t *testing.T) {
	for in, hour := range map[time.Duration]bool{time.Hour: true, -time.Hour: true, 72 * time.Hour: false} {
		at := time.Now().Add(in)
		if text := screen.ValidText(archive.Manifest{Expires: at}); strings.Contains(text, at.UTC().Format("15:04 UTC")) != hour {
			t.Errorf("in %v: %s", in, text)
		}
	}
}

// If the new binary cannot start, the advice is not to repeat the start.
func TestAdviceForABinaryThatCannotStart(t *testing.T) {
	for id, want := range map[string]string{
		"new-program-starts": "with a fixed release:  provd upgrade FILE",
		"dir-space":          "after the fix:  provd upgrade start",
	} {
		refuse := func(s *script) {
			failed := api.Check{ID: id, Member: "m1", Severity: api.Blocker, Result: api.Fail,
				Title: "No.", Fix: api.Fix{Text: "Fix it."}}
			s.Refuse = map[string]httpapi.Error{"run": {Type: string(upgrade.NotReady), Code: 409,
				Messages: []string{"no"}, Reason: "PrerequisiteFailed", Checks: []api.Check{failed}}}
		}
		for _, json := range []bool{false, true} {
			args := []string{"upgrade", "start"}
			if json {
				args = append(args, "-o", "json")
			}
			r := run(t, setup{script: "alone-staged", single: true, width: 120, change: refuse, args: args})
			if text := strings.ReplaceAll(r.text(), `\u0026`, "&"); r.code != CodeRefused || !strings.Contains(text, want) {
				t.Errorf("%s: exit code %d, want %q:\n%s", id, r.code, want, text)
			}
		}
	}
}
