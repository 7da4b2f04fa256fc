package main

import (
	"slices"
	"strings"
	"syscall"
)

// The leader and one follower are killed, and the other follower is asked.
func quorumKilled(c *cluster) {
	follower := c.members[slices.IndexFunc(c.members, func(m *member) bool { return m != c.first })]
	c.expectNoQuorum(follower, syscall.SIGKILL)
}

// Both followers are frozen, and the leader is asked.
func quorumFrozen(c *cluster) { c.expectNoQuorum(c.first, syscall.SIGSTOP) }

// expectNoQuorum sends signal to all members but survivor, and checks what the commands report there.
func (c *cluster) expectNoQuorum(survivor *member, signal syscall.Signal) {
	c.command("stage", "./release.zip")
	c.clients.stop()
	watch := survivor.Begin(survivor.Upgrade("status", "--watch", "--timeout", "20s"))
	for _, m := range c.members {
		if m == survivor {
			continue
		}
		for _, pid := range m.Processes() {
			syscall.Kill(pid, signal)
			defer syscall.Kill(pid, syscall.SIGCONT)
		}
	}

	const headline = "There is no quorum: 1 of 3 voters answers, and 2 are needed"
	for _, want := range []struct {
		args, text string
		code       int
	}{
		{"status --exit-code", headline, 26},
		{"status", newVersion, 7},
		{"status -o json", `"stale": true`, 7},
		{"status --fresh", headline, 7},
		{"start --yes --timeout 5s", "there is no quorum", 8},
	} {
		out, code := survivor.Begin(survivor.Upgrade(strings.Fields(want.args)...))()
		if code != want.code || !strings.Contains(out, want.text) {
			c.Errorf("%s has the exit code %d:\n%s", want.args, code, out)
		}
	}

	if out, code := watch(); code == 0 || !strings.Contains(out, "there is no quorum") {
		c.Errorf("the watch has the exit code %d:\n%s", code, out)
	}
}
