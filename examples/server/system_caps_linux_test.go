package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// systemUser creates an unprivileged user for the duration of the test.
func systemUser(t testing.TB) (name string, uid, gid int) {
	t.Helper()
	name = fmt.Sprintf("kvdtest%d", os.Getpid())
	sh(t, "useradd", "--system", "--user-group", "--no-create-home", "--shell", "/usr/sbin/nologin", name)
	t.Cleanup(func() { sh(t, "userdel", name) })
	u, err := user.Lookup(name)
	if err != nil {
		t.Fatal(err)
	}
	uid, uidErr := strconv.Atoi(u.Uid)
	gid, gidErr := strconv.Atoi(u.Gid)
	if err := errors.Join(uidErr, gidErr); err != nil {
		t.Fatal(err)
	}
	return name, uid, gid
}

// asUser makes the server run as its user, with rules mounted privately in place of /etc/sudoers.d.
func (h *deployment) asUser(rules string) {
	h.with = []string{"unshare", "--mount", "--propagation", "private", "sh", "-c",
		`mount --bind "$1" /etc/sudoers.d && shift && exec "$@"`, "-", rules}
	h.with = append(h.with, h.become()...)
}

// become returns the command prefix that switches from root to the server's user.
func (h *deployment) become() []string {
	return []string{"setpriv", "--reuid", strconv.Itoa(h.uid), "--regid", strconv.Itoa(h.gid), "--clear-groups"}
}

// inside returns a command that runs in the server's mount namespace.
func (h *deployment) inside(words ...string) *exec.Cmd {
	return exec.Command("nsenter", append([]string{"--target", strconv.Itoa(h.pid), "--mount"}, words...)...)
}

// TestCapabilitiesBySudo upgrades an unprivileged server that binds a port below 1024 through file capabilities.
// Without a sudo rule, the upgrade is refused before anything changes. With the suggested rule it succeeds, even if
// root owns the binary, which keeps that user from linking to it or restoring its owner.
func TestCapabilitiesBySudo(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	needsRoot(t, "sudo", "visudo", "setcap", "getcap", "useradd", "userdel", "unshare", "nsenter", "setpriv")
	name, uid, gid := systemUser(t)
	matrix := tiertest.NewMatrix(t, "own program")
	for _, owner := range []int{uid, 0} {
		matrix.Run(map[int]string{uid: "own program", 0: "program of root"}[owner], func(t *testing.T) {
			if b, err := os.ReadFile("/proc/sys/fs/protected_hardlinks"); owner == 0 && (err != nil || strings.TrimSpace(string(b)) != "1") {
				hosttest.Needs(t, false, "fs.protected_hardlinks=1")
			}
			h := install(t, openDir(t), uid, gid)
			if owner == 0 {
				for _, name := range []string{"kvd", "kvctl"} {
					if err := os.Chown(h.beside(name), 0, 0); err != nil {
						t.Fatal(err)
					}
				}
			}
			if err := os.Chmod(h.binary, 0o750|0o005); err != nil {
				t.Fatal(err)
			}
			sh(t, "setcap", "cap_net_bind_service+ep", h.binary)
			rules := t.TempDir()
			h.asUser(rules)
			h.args = []string{"--listen", h.lowPort()}
			h.serve()
			before, files := stateOf(t, h.binary), h.states()
			archive := packed(t, "1.1.0", 2, h.key, nil)

			c := failedCheck(t, h.check().Checks, "capability-method")
			if !strings.Contains(c.Seen, "cap_net_bind_service=ep") {
				t.Errorf("it does not say what cannot be given: %s", c.Seen)
			}
			e := h.upload("system/upgrade/stage", archive).refused(t, http.StatusConflict, "PrerequisiteFailed")
			if !strings.Contains(e.Messages[0], "capability-method") {
				t.Errorf("stage is not refused by name: %q", e.Messages)
			}
			h.unchanged(files)

			// The suggested command fixes the problem.
			if out, err := h.inside("sh", "-c", c.Fix.Command).CombinedOutput(); err != nil {
				t.Fatalf("%s: %v\n%s", c.Fix.Command, err, out)
			}
			rule := filepath.Join(rules, "kvd-upgrade")
			sh(t, "visudo", "-c", "-f", rule)
			want := name + ` ALL=(root) NOPASSWD: /usr/sbin/setcap cap_net_bind_service\=ep ` + h.beside(".kvd.upgrade")
			if b, err := os.ReadFile(rule); err != nil || strings.TrimSpace(string(b)) != want {
				t.Errorf("the rule is %q, want %q", b, want)
			}
			for _, try := range []string{h.beside("kvctl"), h.beside(".kvd.previous")} {
				if out, err := h.inside(append(h.become(), "sudo", "-n", "setcap", "cap_net_bind_service=ep", try)...).CombinedOutput(); err == nil {
					t.Errorf("the rule permits %s too: %s", try, out)
				}
			}
			if r := h.check(); !r.Ready {
				t.Errorf("not ready with the rule: %+v", r.Checks)
			}
			h.upload("system/upgrade/stage", archive).ok(t, http.StatusCreated)

			// A rule that was removed since is detected before the run begins.
			text, err := os.ReadFile(rule)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.Remove(rule); err != nil {
				t.Fatal(err)
			}
			e = h.do(http.MethodPost, "system/upgrade/run", nil).refused(t, http.StatusConflict, "PrerequisiteFailed")
			if !strings.Contains(e.Messages[0], "capability-method") {
				t.Errorf("run is not refused by name: %q", e.Messages)
			}
			h.unchanged(files)
			if err := os.WriteFile(rule, text, 0o440); err != nil {
				t.Fatal(err)
			}

			url := h.url
			h.run()
			s := h.finished()
			if got := h.info(); got.PID != h.pid || h.url != url {
				t.Errorf("pid %d at %s, was %d at %s", got.PID, h.url, h.pid, url)
			}
			after := stateOf(t, h.binary)
			if after.Capabilities != before.Capabilities || after.Mode != before.Mode || after.Inode == before.Inode {
				t.Errorf("was %+v, is %+v", before, after)
			}
			if got := sh(t, "getcap", h.binary); got != h.binary+" cap_net_bind_service=ep" {
				t.Errorf("getcap says %q", got)
			}
			kept := stateOf(t, h.beside(".kvd.previous"))
			if kept.Capabilities != before.Capabilities || kept.Mode != before.Mode ||
				digestOf(t, h.beside(".kvd.previous")) != digestOf(t, filepath.Join(built(t, "1.0.0"), "kvd")) {
				t.Errorf("kept %+v of %+v", kept, before)
			}
			words := describeRun(s)
			if owner == uid {
				if kept.Inode != before.Inode || after.UID != before.UID || after.GID != before.GID {
					t.Errorf("was %+v, is %+v, kept %+v", before, after, kept)
				}
			} else {
				for _, word := range []string{"hard link", "kept as a copy", "belonged to 0:0", fmt.Sprintf("belongs to %d:%d", uid, gid)} {
					if !strings.Contains(words, word) {
						t.Errorf("the transcript does not say %q:\n%s", word, words)
					}
				}
				if kept.Inode == before.Inode || after.UID != uint32(uid) {
					t.Errorf("was %+v, is %+v, kept %+v", before, after, kept)
				}
			}
			h.tidy()
		})
	}
}

// unchanged fails the test if any file next to the binary has changed.
func (h *deployment) unchanged(want map[string]fileState) {
	h.t.Helper()
	got := h.states()
	for name, state := range want {
		if got[name] != state {
			h.t.Errorf("%s was touched: %+v, was %+v", name, got[name], state)
		}
	}
	if len(got) != len(want) {
		h.t.Errorf("beside the program lie %v, before %v", got, want)
	}
}

// A server that runs as root sets capabilities itself, and needs no tool.
func TestCapabilitiesByRoot(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	needsRoot(t, "setcap")
	h := install(t, t.TempDir(), 0, 0)
	if err := os.Chown(h.binary, 12345, 23456); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(h.binary, 0o751); err != nil {
		t.Fatal(err)
	}
	sh(t, "setcap", "cap_net_bind_service,cap_net_raw+ep", h.binary)
	before := stateOf(t, h.binary)
	h.env = []string{"PATH=/nonexistent"}
	h.serve()
	h.stage()
	h.run()
	h.finished()
	after := stateOf(t, h.binary)
	if after.Capabilities != before.Capabilities || after.Mode != before.Mode || after.UID != before.UID || after.GID != before.GID {
		t.Errorf("was %+v, is %+v", before, after)
	}
	if got := h.info(); got.PID != h.pid {
		t.Errorf("pid %d, was %d", got.PID, h.pid)
	}
	h.tidy()
}
