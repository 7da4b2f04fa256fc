package upgradecmd

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/tracking"
)

// The history lists runs newest first, and escapes user-supplied text.
func TestHistory(t *testing.T) {
	past := []tracking.Ending{
		{ID: "B", Product: "provd", Kind: tracking.KindRollback, By: "jane\x1b[31m", From: "4.12.0", To: "4.11.0", Ended: begun, Result: tracking.EndFinished, Text: "finished: provd 4.11.0"},
		{ID: "A", Product: "provd", Kind: tracking.KindUpgrade, From: "4.11.0", To: "4.12.0", Ended: begun, Result: tracking.EndFailed, Text: "failed: m3 is gone"},
	}
	ask := func(past []tracking.Ending, args ...string) (text string) {
		synctest.Test(t, func(t *testing.T) {
			r := start(t, setup{script: "cluster", args: append([]string{"upgrade", "history"}, args...), change: func(s *script) { s.Past = past }})
			r.wait(t)
			if text = r.out.String(); r.code != CodeOK {
				t.Errorf("exit code %d: %s", r.code, r.err.String())
			}
		})
		return text
	}
	text := ask(past)
	want := []string{"2026-11-22T12:01:55Z  provd 4.12.0 -> 4.11.0  rollback  by jane", "  finished: provd 4.11.0",
		"2026-11-22T12:01:55Z  provd 4.11.0 -> 4.12.0", "  failed: m3 is gone"}
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	if len(lines) != len(want) || strings.Contains(text, "\x1b") {
		t.Fatalf("%q", text)
	}
	for i, w := range want {
		if !strings.HasPrefix(lines[i], w) {
			t.Errorf("line %d is %q, want %q", i+1, lines[i], w)
		}
	}
	if text := ask(nil); text != "No upgrade has ended yet.\n" {
		t.Errorf("without any: %q", text)
	}
	var list []tracking.Ending
	if err := json.Unmarshal([]byte(ask(past, "-o", "json")), &list); err != nil || len(list) != 2 || list[1].ID != "A" {
		t.Errorf("as JSON: %+v, %v", list, err)
	}
}
