package upgradecmd

import (
	"strings"
	"testing"
)

// Where the server offers no way back because the kept version is newer, the command says so, and goes there by name.
func TestRollbackForwardOnlyByName(t *testing.T) {
	keepsNewer := func(s *script) {
		says(s, "", nil, nil)
		s.Begin.Status["rollback"].(map[string]any)["forward"] = map[string]any{"to": "4.13.0", "members": everybody}
	}
	for words, want := range map[string]string{
		"rollback":             "provd upgrade rollback --to 4.13.0",
		"rollback --to 4.13.0": "4.13.0 may be a release that was rolled back",
	} {
		r := run(t, setup{script: "cluster-finished", change: keepsNewer, width: 100, stdin: "n\n", args: upgradeWords(words)})
		if !strings.Contains(strings.Join(strings.Fields(r.text()), " "), want) {
			t.Errorf("%s does not say %q:\n%s", words, want, r.text())
		}
	}
}
