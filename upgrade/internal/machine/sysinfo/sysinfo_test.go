package sysinfo

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/moby/sys/mountinfo"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

func TestMountAt(t *testing.T) {
	all := []*mountinfo.Info{
		{ID: 22, Parent: 27, Mountpoint: "/proc"},
		{ID: 27, Parent: 1, Mountpoint: "/"},
		{ID: 40, Parent: 27, Mountpoint: "/opt"},
		{ID: 41, Parent: 27, Mountpoint: "/opt/my server"},
		{ID: 42, Parent: 27, Mountpoint: "/opt"},
		{ID: 44, Parent: 42, Mountpoint: "/opt/new"},
		{ID: 45, Parent: 44, Mountpoint: "/opt/new"},
	}
	for _, test := range []struct {
		id   int
		path string
		want int
	}{
		{0, "/usr/bin/x", 27},
		{0, "/optional/x", 27},          // not below /opt
		{0, "/opt/provd", 42},           // the last one hides the others
		{0, "/opt/my server/provd", 42}, // also those below it
		{0, "/opt/new/provd", 45},
		{0, "/opt/newer", 42},
		{40, "/opt/provd", 40}, // an explicit mount ID takes precedence
	} {
		if got, ok := mountAt(all, test.id, test.path); !ok || got.ID != test.want {
			t.Errorf("%d %s: %+v, want %d", test.id, test.path, got, test.want)
		}
	}
	if got, ok := mountAt(all, 99, "/"); ok {
		t.Errorf("an unknown id is %+v", got)
	}
}

func TestLookupName(t *testing.T) {
	file := filepath.Join(t.TempDir(), "passwd")
	if err := os.WriteFile(file, []byte("root:x:0:0::/:\nbad\nprovd:x:997:997::/:\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for id, want := range map[int]string{0: "root", 997: "provd", 99: "99"} {
		if got := lookupName(file, id); got != want {
			t.Errorf("%d: %s, want %s", id, got, want)
		}
	}
	if got := lookupName(file+"x", 7); got != "7" {
		t.Error(got)
	}
}

func TestSystemdUnit(t *testing.T) {
	for text, want := range map[string]string{
		"0::/system.slice/provd.service\n":                                     "provd.service",
		"9:name=systemd:/system.slice/a.service/sub\n8:pids:/b.service\n":      "a.service",
		"8:pids:/b.service\n0::/\n":                                            "",
		"0::/user.slice/user-1000.slice/user@1000.service/app/p.service\n":     "",
		"0::/user.slice/user-1000.slice/session-1.scope\n":                     "",
		"0::/system.slice/system-provd.slice/provd@m2.service/container.scope": "provd@m2.service",
	} {
		root := t.TempDir()
		hosttest.WriteFile(t, root, "proc/self/cgroup", text)
		if got := SystemdUnit(root); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
	if got := SystemdUnit(t.TempDir()); got != "" {
		t.Error(got)
	}
}
