package machinetest

import (
	"crypto/rand"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// ownGroups makes a control group for one machine, in each hierarchy in which a systemd
// keeps track of its processes, and removes it when the test ends. systemd-nspawn puts its
// machine below the group that it is started in. Two machines of one group would be one
// group to their systemds: each kills, and removes, what the other has under that name.
func ownGroups(t testing.TB) []string {
	t.Helper()
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Fatal(err)
	}
	name := "machinetest-" + rand.Text() // one for all: systemd-nspawn takes the other path from the first
	var groups []string
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		mount := hierarchy(line)
		if mount == "" {
			continue
		}
		here := strings.SplitN(line, ":", 3)[2]
		group := filepath.Join(mount, here, name)
		if err := os.Mkdir(group, 0o755); err != nil {
			t.Fatalf("a control group for the machine: %v", err)
		}
		t.Cleanup(func() { removeGroup(group) })
		groups = append(groups, group)
	}
	return groups
}

// hierarchy returns where the hierarchy in a line of /proc/self/cgroup is mounted. It is ""
// unless systemd keeps track of processes there: in the one named systemd, and in version 2.
func hierarchy(line string) string {
	var mounts []string
	switch {
	case strings.Contains(line, ":name=systemd:"):
		mounts = []string{"/sys/fs/cgroup/systemd"}
	case strings.HasPrefix(line, "0::"):
		mounts = []string{"/sys/fs/cgroup/unified", "/sys/fs/cgroup"}
	}
	for _, mount := range mounts {
		if _, err := os.Stat(filepath.Join(mount, "cgroup.procs")); err == nil {
			return mount
		}
	}
	return ""
}

// removeGroup removes a group, and what is below it, as soon as the kernel has let go of
// the processes that ended there.
func removeGroup(group string) {
	for range 100 {
		var all []string
		filepath.WalkDir(group, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				all = append(all, path)
			}
			return nil
		})
		for _, dir := range slices.Backward(all) {
			os.Remove(dir)
		}
		if _, err := os.Stat(group); err != nil {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// inGroups is a command that is a member of these groups from its first step on.
func inGroups(groups []string, program string, args ...string) *exec.Cmd {
	join := ""
	for _, group := range groups {
		join += "echo $$ >" + group + "/cgroup.procs && "
	}
	return exec.Command("/bin/sh", append([]string{"-c", join + `exec "$0" "$@"`, program}, args...)...)
}
