package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/reboottest"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/machinetest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// The files by which the stand-ins report to the test, in the directory of their member.
const (
	patchedFile = "patched"
	rebootFile  = "rebooting" // the test removes it when the machine has booted
)

// The recipes of "Patching machines" in the runbook run against real members. Only the package manager and the reboot
// are stand-ins.
func TestPatchingMachines(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	cases{"shell": patchWithShell, "ansible": patchWithAnsible}.run(t, "shell")
}

// patchWithShell runs the shell recipe on all machines at once.
func patchWithShell(t *testing.T) {
	script := recipe(t, "patch.sh")
	if regexp.MustCompile(`(^|\s)/|PATH|sudo`).MatchString(script) {
		t.Fatalf("the recipe could bypass the stand-ins:\n%s", script)
	}

	c := newCluster(t, plain, shortTrial)
	c.expectPatching(func() (commands []*reboottest.Command) {
		for _, m := range c.members {
			m.WriteFile("stand-ins/apt-get", []byte("#!/bin/sh\n: >"+patchedFile+"\n"), 0o755)
			m.WriteFile("stand-ins/reboot", []byte("#!/bin/sh\n: >"+rebootFile+"\n"), 0o755)

			cmd := m.Command("sh", "-c", script)
			cmd.Env = append(cmd.Env, "PATH="+m.Path("stand-ins")) // the real commands cannot be found
			cmd.Env = append(cmd.Env, "MEMBER="+m.Label)
			commands = append(commands, reboottest.Begin(c, cmd))
		}
		return commands
	})
}

// standInModules has the scripts that replace Ansible's modules. Like the real one, the reboot returns when the machine
// has booted, which is before its member is healthy.
var standInModules = map[string]string{
	"apt":    ": >" + patchedFile,
	"reboot": ": >" + rebootFile + "; while [ -e " + rebootFile + " ]; do sleep 0.1; done",
}

// patchWithAnsible runs the play with one fork, so that a form in which waiting drains occupy the forks would hang.
func patchWithAnsible(t *testing.T) {
	machinetest.Needs(t, "ansible-playbook", "ansible-core")
	play := recipe(t, "patch.yml")
	expectOnlyKnownModules(t, play)

	controller := servertest.New(t)
	controller.Env = []string{"HOME=" + controller.Dir, "LC_ALL=C.UTF-8", "ANSIBLE_REMOTE_TMP=" + controller.Root}
	for name, script := range standInModules {
		module := "#!/bin/sh\ncd \"$SERVER_DIR\" || exit\n" + script + "\necho '{\"changed\": true}'\n"
		controller.WriteFile("library/stand_in_"+name, []byte(module), 0o755)
		play = strings.ReplaceAll(play, "ansible.builtin."+name+":", "stand_in_"+name+":")
	}
	play += "  environment: { SERVER_DIR: \"{{ server_dir }}\" }\n"
	controller.WriteFile("patch.yml", []byte(play), 0o644)

	c := newCluster(t, plain, shortTrial)
	inventory := "[raftkvd]\n"
	for _, m := range c.members {
		inventory += fmt.Sprintf("%s ansible_connection=local ansible_become=false server_dir=%s member=%s\n",
			m.Label, m.Dir, m.Label)
	}
	inventory += "[raftkvd:vars]\nansible_python_interpreter={{ ansible_playbook_python }}\n"
	controller.WriteFile("inventory", []byte(inventory), 0o644)

	c.expectPatching(func() []*reboottest.Command {
		cmd := controller.Command("ansible-playbook", "--inventory=inventory", "--forks=1", "patch.yml")
		return []*reboottest.Command{reboottest.Begin(c, cmd)}
	})
}

// expectOnlyKnownModules ends the test if the play could patch or reboot the machine that runs the test.
func expectOnlyKnownModules(t *testing.T, play string) {
	var used []string
	for _, match := range regexp.MustCompile(`(?m)^(?:    - |      )([\w.]+):`).FindAllStringSubmatch(play, -1) {
		if key := match[1]; key != "name" {
			used = append(used, key)
		}
	}

	known := []string{"ansible.builtin.apt", "ansible.builtin.command", "ansible.builtin.reboot"}
	onlyDrains := regexp.MustCompile(`(?m)cmd: \./raftkvd upgrade drain \{\{ member \}\}[\w -]*$`).MatchString(play)
	if !slices.Equal(used, known) || !onlyDrains {
		t.Fatalf("the play uses %q; the test can only run %q, with drain as the command", used, known)
	}
}

// recipe returns the block of the runbook that begins with the given file name, as a comment.
func recipe(t *testing.T, name string) string {
	page, err := os.ReadFile("../../../docs/guides/runbook.md")
	hosttest.Needs(t, err == nil, "docs/guides/runbook.md")

	block := regexp.MustCompile("(?s)```\\w+\n# " + regexp.QuoteMeta(name) + "[^\n]*\n(.*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatalf("the runbook has no recipe %s", name)
	}
	return string(block[1])
}

// expectPatching starts a recipe with begin, and carries out the reboots that it asks for. Every machine must be
// patched before its reboot, and every command must succeed.
func (c *cluster) expectPatching(begin func() []*reboottest.Command) {
	for _, m := range c.members {
		m.Must(os.Symlink("raftapp", m.Path("raftkvd"))) // the runbook's name for the binary
	}
	timeouts := count(timedOut, c.members...)
	commands := begin()

	var machines []*reboottest.Machine
	for _, m := range c.members {
		machines = append(machines, c.patchedMachine(m, commands))
	}
	reboottest.All(c, time.Second, machines...)

	for _, command := range commands {
		command.Expect(0)
	}
	c.awaitNoDrain()
	c.expectNoTimeoutSince(timeouts)
	c.expectReplicas(oldVersion)
}

// patchedMachine returns the machine of m, which reboots when the stand-in asks for that.
func (c *cluster) patchedMachine(m *member, commands []*reboottest.Command) *reboottest.Machine {
	machine := c.machine(m, func() bool {
		for _, command := range commands {
			command.Succeeded() // ends the test if the recipe has failed
		}
		return m.hasFile(rebootFile)
	})

	machine.Start = func() {
		if !m.hasFile(patchedFile) {
			c.Errorf("%s has rebooted without a patch", m.Label)
		}
		m.Must(os.Remove(m.Path(rebootFile)))
		c.start(m)
	}
	return machine
}

func (m *member) hasFile(name string) bool {
	_, err := os.Stat(m.Path(name))
	return err == nil
}
