//go:build linux

package main

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// made is the directory of the binaries, the archive of 1.1.0 and the key.
var made string

func TestMain(m *testing.M) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(4)

	var err error
	made, err = os.MkdirTemp("", "accounts-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(made)
	m.Run()
}

// build makes the binary of 1.0.0, which also runs the commands, and the key.
var build = sync.OnceValue(func() error {
	tool := filepath.Join(made, "tool")
	out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags", "-s -w", "-o", tool, ".").CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return exec.Command(tool, "upgrade", "keygen", "--no-password", "--out", filepath.Join(made, "release")).Run()
})

var packOnce sync.Once

// A site is one server without a supervisor.
type site struct{ *servertest.Server }

// newSite starts 1.0.0 with a balance of 900. The arguments are the traits of 1.0.0 and of 1.1.0.
func newSite(t *testing.T, oldTraits, newTraits string) site {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	s := site{servertest.New(t)}
	s.Must(build())
	s.Tool = filepath.Join(made, "tool")
	s.Env = []string{"ADDR=" + s.Addr, "KEY=" + filepath.Join(made, "release.pub")}
	hosttest.WriteFile(t, s.Path("traits"), "1.0.0", oldTraits)
	hosttest.WriteFile(t, s.Path("traits"), "1.1.0", newTraits)

	binary, err := os.ReadFile(s.Tool)
	s.Must(err)
	packOnce.Do(func() { s.pack(binary) })
	s.WriteFile(s.Path("server"), binary, 0o755)
	s.Start(s.Command(s.Path("server")))

	s.serves("1.0.0 0")
	s.get("add=900")
	return s
}

func release() string { return filepath.Join(made, "1.1.0.zip") }

// nextVersion returns the binary of 1.1.0, given that of 1.0.0.
func nextVersion(binary []byte) []byte {
	return bytes.Replace(binary, []byte(stamp), []byte(strings.Replace(stamp, "1.0.0", "1.1.0", 1)), 1)
}

// pack makes the archive of 1.1.0 from the binary of 1.0.0.
func (s site) pack(binary []byte) {
	text, err := os.ReadFile(filepath.Join(made, "release.key"))
	s.Must(err)
	key, err := archive.ParsePrivateKey(string(text), "")
	s.Must(err)

	next := filepath.Join(made, "next")
	s.WriteFile(next, nextVersion(binary), 0o755)
	s.Pack(release(), servertest.Release{
		Binary:   next,
		Keys:     []archive.PrivateKey{key},
		Manifest: archive.Manifest{Product: "accounts", Version: "1.1.0", Counter: 1000100009999}, // as a feed derives it
	})
}

// get returns the server's version and balance, or "" if it does not answer.
func (s site) get(query string) string {
	client := http.Client{Timeout: s.Timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + s.Addr + "/?" + query)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return string(text)
}

// serves waits until the server answers, and fails the test unless it has that version and balance.
func (s site) serves(want string) {
	s.Helper()
	var got string
	s.Await("the server answers", func() bool {
		got = s.get("")
		return got != ""
	})
	if got != want {
		s.Fatalf("the server answers %q, want %q", got, want)
	}
}

// run runs an upgrade command, and returns its exit code and its output on one line.
func (s site) run(command string) (code int, output string) {
	args := strings.Fields(strings.ReplaceAll(command, "FILE", release()))
	out, code := s.Begin(s.Upgrade(args...))()
	return code, strings.Join(strings.Fields(out), " ")
}

// ends runs an upgrade command, which must exit with want and print each of texts. It returns the output.
func (s site) ends(want int, command string, texts ...string) string {
	s.Helper()
	code, out := s.run(command)
	if code != want {
		s.Fatalf("upgrade %s ends with %d, want %d: %s", command, code, want, out)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			s.Errorf("upgrade %s does not say %q: %s", command, text, out)
		}
	}
	return out
}

const upgradeAnyway = "FILE --yes --skip-check data-hook"

func TestFailedTrialRestoresADatabaseWithoutAHook(t *testing.T) {
	s := newSite(t, "raft", "raft migrates crashes")

	refusal := s.ends(upgradecmd.CodeRefused, "FILE --yes",
		s.Path("accounts"), "upgrade.AlwaysReadable", "NoWayBack", "--skip-check data-hook")
	if strings.Contains(refusal, "consensus") {
		t.Errorf("the store of raft counts as a database: %s", refusal)
	}

	result := s.ends(upgradecmd.CodeFailed, upgradeAnyway, "restored from the copy", "accounts.aside.")
	if strings.Contains(result, "[WARN] data:") {
		t.Errorf("the output of the failed binary has a line of the restored one: %s", result)
	}
	s.serves("1.0.0 900")
}

// Nobody is present to skip the check, so it must not hold the release that might add the hook.
func TestAutomaticUpdateCopiesADatabaseWithoutAHook(t *testing.T) {
	s := newSite(t, "feed", "feed migrates crashes")
	s.ends(0, "publish FILE --to site --new --key "+filepath.Join(made, "release.key"))

	s.ends(0, "available", "1.1.0")
	s.ends(0, "auto install --min-age 0")

	s.Await("the update has failed", func() bool {
		code, _ := s.run("status --exit-code")
		return code == upgradecmd.CodeFailed
	})
	s.ends(0, "status", "restored from the copy")
	s.serves("1.0.0 900")
}

func TestLateDataCountAsUnset(t *testing.T) {
	for _, trait := range []string{"data-after-boot", "data-without-boot"} {
		t.Run(trait, func(t *testing.T) {
			s := newSite(t, trait, trait+" migrates crashes")

			s.ends(upgradecmd.CodeRefused, "FILE --yes", "data-hook", "counts as unset")

			s.ends(upgradecmd.CodeFailed, upgradeAnyway, "restored from the copy")
			s.serves("1.0.0 900")
		})
	}
}

// The old process would otherwise keep serving from the migrated database.
func TestNoHandOverWithADatabaseWithoutAHook(t *testing.T) {
	s := newSite(t, "hand-over", "hand-over migrates crashes")

	s.ends(upgradecmd.CodeFailed, upgradeAnyway, "restored from the copy")

	s.serves("1.0.0 900")
}

func TestAcceptedReleaseIsRolledBackOnlyWithConsent(t *testing.T) {
	s := newSite(t, "", "migrates")
	if result := s.ends(0, upgradeAnyway); strings.Contains(result, "rollback --skip-check data-hook") {
		t.Errorf("the advised rollback skips a check that it does not have: %s", result)
	}
	s.get("add=100")

	const crashesForARollback = 3
	for range crashesForARollback {
		s.get("crash=1")
		s.serves("1.1.0 1000")
	}
	s.Await("the alarm names the database", func() bool {
		_, status := s.run("status")
		return strings.Contains(status, "no hook confirms that 1.0.0 can read accounts")
	})

	s.ends(upgradecmd.CodeRefused, "rollback --yes --skip-check data-hook",
		"--skip-check data-readable", "--restore-data")
	s.ends(upgradecmd.CodeRefused, "put-back --yes --program "+s.Path("server"), "accounts.copy.1.0.0")
	s.serves("1.1.0 1000")

	s.ends(0, "rollback --yes --watch --restore-data", "later writes are in")
	s.serves("1.0.0 900")

	s.ends(0, "commit --yes")
	s.Await("the commit has deleted what was set aside", func() bool {
		left, _ := filepath.Glob(s.Path("accounts.*"))
		return len(left) == 0
	})
}

func TestRollbackDuringTheTrialIsRefusedBeforehand(t *testing.T) {
	s := newSite(t, "long-trial", "long-trial migrates")
	s.ends(0, "stage FILE --yes --skip-check data-hook")
	s.ends(0, "start --yes")
	s.Await("the trial has begun", func() bool { return s.get("") == "1.1.0 900" })

	s.ends(upgradecmd.CodeRefused, "rollback --now --yes --watch", "data-readable", "cancel")
}

// The hook of the release that adds it vouches for the data, but its Check is of no use to the previous version.
func TestRollbackFromTheReleaseThatAddsTheHook(t *testing.T) {
	tests := []struct {
		trait     string
		needsSkip bool
	}{
		{trait: "readable", needsSkip: false},
		{trait: "data", needsSkip: true},
	}
	for _, test := range tests {
		t.Run(test.trait, func(t *testing.T) {
			s := newSite(t, "", test.trait)
			s.ends(0, upgradeAnyway)
			s.get("add=100")
			if _, out := s.run("check"); strings.Contains(out, "data-hook") {
				t.Errorf("the check still fails: %s", out)
			}

			rollback := "rollback --yes --watch"
			if test.needsSkip {
				s.ends(upgradecmd.CodeRefused, rollback, "data-readable")
				rollback += " --skip-check data-readable"
			}
			s.ends(0, rollback)

			s.serves("1.0.0 1000")
		})
	}
}
