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

// ownGroups creates a cgroup for one machine in each hierarchy that systemd uses, and removes them after the test.
// systemd-nspawn places a machine under the cgroup in which it is started. If two machines shared that cgroup, their
// systemd instances would kill each other's processes and remove each other's groups.
func ownGroups(t testing.TB) []string {
	t.Helper()
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Fatal(err)
	}
	// The same in all hierarchies, because systemd-nspawn derives one path from the other.
	name := "machinetest-" + rand.Text()
	var groups []string
	for line := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n") {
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

// hierarchy returns the mount point of the hierarchy in a line of /proc/self/cgroup. It returns "" except for the two
// in which systemd tracks processes: name=systemd and cgroup v2.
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

// removeGroup removes a cgroup and its children. It retries for a second, until the kernel has released the exited
// processes.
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

// inGroups returns a command that joins the given cgroups before it executes the binary.
func inGroups(groups []string, binary string, args ...string) *exec.Cmd {
	join := ""
	for _, group := range groups {
		join += "echo $$ >" + group + "/cgroup.procs && "
	}
	return exec.Command("/bin/sh", append([]string{"-c", join + `exec "$0" "$@"`, binary}, args...)...)
}
