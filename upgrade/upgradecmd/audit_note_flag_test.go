package upgradecmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// flat collapses all whitespace in text to single spaces.
func flat(text string) string { return strings.Join(strings.Fields(text), " ") }

func TestReasonIsSent(t *testing.T) {
	makeArchive(t)
	for _, c := range []struct{ script, args, verb string }{
		{"alone", "./provd-4.12.0.zip", "run"}, {"alone", "stage ./provd-4.12.0.zip", "stage"}, {"alone-staged", "start", "run"},
		{"cluster-retry", "retry --watch=false", "retry"}, {"cluster-finished", "rollback --yes --watch=false", "rollback"},
		{"cluster-working", "cancel --yes", "unstage"}, {"cluster-working", "unstage --yes", "unstage"},
	} {
		s := setup{script: c.script, env: map[string]string{"SUDO_USER": "jane"},
			args: append(strings.Fields("upgrade "+c.args), "--reason", "ticket 7")}
		if r := run(t, s); r.code != CodeOK || !slices.Contains(r.server.notes, c.verb+" jane ticket%207") || r.err.String() != "" {
			t.Errorf("the server got %q\n%s", r.server.notes, r.text())
		}
	}
}

func TestInvalidNote(t *testing.T) {
	for reason, want := range map[string]string{strings.Repeat("x", 201): "has 201 bytes, and may have 200", "a\nb": "a line end"} {
		r := run(t, setup{script: "alone-staged", args: []string{"upgrade", "start", "--reason", reason}})
		if text := r.err.String(); r.code != CodeUsage || !strings.Contains(text, "--reason") ||
			!strings.Contains(text, want) || r.server.asked != nil {
			t.Errorf("asked %q\n%s", r.server.asked, r.text())
		}
	}
	r := run(t, setup{script: "alone-staged", env: map[string]string{"SUDO_USER": strings.Repeat("j", 65)},
		args: []string{"upgrade", "start"}})
	if r.code != CodeOK || !slices.Contains(r.server.notes, "run  ") {
		t.Errorf("with a long user name the server got %q\n%s", r.server.notes, r.text())
	}
}

// A note follows the principal in quotes, so that it cannot impersonate one.
func TestNoteIsShown(t *testing.T) {
	note := tracking.Note{LocalUser: "joe", Reason: "by \"root\"\x1b"}
	noted := func(s *script) {
		s.Begin.Run["note"] = note
		s.Past = []tracking.Ending{{By: "jane", Note: note, CancelledBy: "admin",
			CancelNote: tracking.Note{LocalUser: "admin", Reason: "too slow"}}}
	}
	const jane = `by jane (local user "joe"), reason "by \"root\"\x1b"`
	for _, c := range []struct {
		command string
		width   int
		want    string
	}{
		{"status", 200, jane}, {"history", 200, jane}, {"history", 0, `cancelled by admin, reason "too slow"`},
		{"status", 0, `note by="jane" local_user="joe" text="by \"root\"\x1b"`},
	} {
		r := run(t, setup{script: "cluster-working", width: c.width, change: noted, args: []string{"upgrade", c.command}})
		if !strings.Contains(r.text(), c.want) {
			t.Errorf("want %s in\n%s", c.want, r.text())
		}
	}
}
