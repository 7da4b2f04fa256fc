//go:build unix

package guard

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A failed probe is killed with all its children, and its last output is in the error.
func TestAskFaultyBinary(t *testing.T) {
	tiertest.Slow(t)
	for name, c := range map[string]struct{ script, want string }{
		"ends":   {"echo one; echo two >&2; exit 3", `exit status 3; last words "one\ntwo"`},
		"silent": {"exit 3", "exit status 3"},
		"hangs":  {"echo waits; sleep 60 & sleep 60", `no answer within 3s; last words "waits"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "program")
			if err := os.WriteFile(path, []byte("#!/bin/sh\n"+c.script+"\n"), 0o755); err != nil {
				t.Fatal(err)
			}
			limit := 30 * time.Second
			if name == "hangs" {
				limit = 3 * time.Second
			}
			_, err := Ask(t.Context(), path, limit)
			if err == nil || !strings.HasSuffix(err.Error(), c.want) {
				t.Errorf("%v, want ... %s", err, c.want)
			}
		})
	}
}

// A binary that has answered and exited is good, even if a child of it keeps the output open.
func TestAskLeavesAChild(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	path := filepath.Join(t.TempDir(), "program")
	script := `#!/bin/sh
sleep 60 3>&- &
printf '{"nonce": "%s", "version": "1.1.0"}' "${` + probeEnv + `#3:}" >&3
`
	if err := os.WriteFile(path, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	if a, err := Ask(t.Context(), path, 30*time.Second); err != nil || a.Version != "1.1.0" {
		t.Errorf("%+v, %v", a, err)
	}
}

// A server's probe gets its environment, except for the service manager's variables, and runs in its directory only
// after failing elsewhere. No secrets reach the probe of the pack command, or a binary that may not support probes.
func TestProbeEnvironment(t *testing.T) {
	for name, value := range map[string]string{"LD_LIBRARY_PATH": "/opt/lib", "SECRET": "s", "NOTIFY_SOCKET": "@n", "WATCHDOG_USEC": "1"} {
		t.Setenv(name, value)
	}
	dir := t.TempDir()
	path := filepath.Join(dir, "program")
	seen := filepath.Join(dir, "seen")
	script := "#!/bin/sh\necho $(pwd -P) $LD_LIBRARY_PATH $SECRET $NOTIFY_SOCKET $WATCHDOG_USEC >>" + seen + "\nexit 3\n"
	for _, knows := range []string{"", "# " + probeEnv} {
		if err := os.WriteFile(path, []byte(script+knows), 0o755); err != nil {
			t.Fatal(err)
		}
		AskAsServer(t.Context(), startup.Start{Dir: "/usr"}, path, time.Minute)
	}
	Ask(t.Context(), path, time.Minute)
	if got, err := os.ReadFile(seen); string(got) != "/ /opt/lib\n/ /opt/lib s\n/usr /opt/lib s\n/ /opt/lib\n" {
		t.Errorf("%q, %v", got, err)
	}
}
