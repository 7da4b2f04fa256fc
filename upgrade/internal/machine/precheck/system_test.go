package precheck

import (
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

func TestContainer(t *testing.T) {
	root := sysinfo.Mount{Point: "/", Type: "ext4"}
	volume := sysinfo.Mount{Point: "/opt/provd", Type: "xfs"}
	for name, test := range map[string]struct {
		files    map[string]string
		kube     string
		mount    sysinfo.Mount
		want     api.Result
		wantText []string
	}{
		"a machine":                         {nil, "", root, api.Pass, []string{"no sign"}},
		"a machine with a stray mark":       {map[string]string{".dockerenv": ""}, "", root, api.Pass, []string{"/.dockerenv alone"}},
		"the manager itself":                {map[string]string{"proc/self/cgroup": "0::/system.slice/docker.service\n1:x:/docker-registry.service\n"}, "", root, api.Pass, []string{"no sign"}},
		"overlay alone":                     {nil, "", sysinfo.Mount{Point: "/", Type: "overlay"}, api.Pass, []string{"overlay file system under /opt/provd/provd alone"}},
		"a live system":                     {map[string]string{"proc/self/mountinfo": "22 1 0:20 / / rw,noatime - overlay overlayroot rw,lowerdir=/media/root-ro,upperdir=/media/rw/overlay,workdir=/media/rw/work\n"}, "", sysinfo.Mount{Point: "/", Type: "overlay"}, api.Pass, []string{"alone"}},
		"docker by its layers":              {map[string]string{"proc/self/mountinfo": "22 1 0:20 / / rw - overlay overlay rw,lowerdir=/var/lib/docker/overlay2/l/AB:/var/lib/docker/overlay2/l/CD,upperdir=/var/lib/docker/overlay2/9/diff\n"}, "", sysinfo.Mount{Point: "/", Type: "overlay"}, api.Fail, []string{"layers from /var/lib/docker,"}},
		"a volume in it":                    {map[string]string{"proc/self/mountinfo": "22 1 0:20 / / rw - overlay overlay rw,lowerdir=/var/lib/docker/overlay2/l/AB\n"}, "", volume, api.Pass, []string{"mounted at /opt/provd"}},
		"a manager's disk on the machine":   {map[string]string{"proc/self/mountinfo": "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n90 22 0:50 / /var/lib/docker/overlay2/9/merged rw - overlay overlay rw,lowerdir=/var/lib/docker/overlay2/l/AB\n"}, "", root, api.Pass, []string{"no sign"}},
		"aufs and its mark":                 {map[string]string{".dockerenv": ""}, "", sysinfo.Mount{Point: "/", Type: "aufs"}, api.Fail, []string{"aufs", "/.dockerenv"}},
		"podman on an ordinary file system": {map[string]string{"run/.containerenv": ""}, "", root, api.Fail, []string{"/run/.containerenv"}},
		"docker by control group":           {map[string]string{"proc/self/cgroup": "4:pids:/docker/0123\n"}, "", root, api.Fail, []string{"/proc/self/cgroup (docker)"}},
		"pod by control group":              {map[string]string{"proc/1/cgroup": "0::/kubepods.slice/x/cri-containerd-9.scope\n"}, "", root, api.Fail, []string{"/proc/1/cgroup (kubepods.slice)"}},
		"pod by two weak marks":             {map[string]string{".dockerenv": ""}, "10.0.0.1", root, api.Fail, []string{"/.dockerenv", "KUBERNETES_SERVICE_HOST"}},
		"one weak mark":                     {nil, "10.0.0.1", root, api.Pass, []string{"KUBERNETES_SERVICE_HOST alone"}},
		"a volume in a pod":                 {map[string]string{".dockerenv": ""}, "10.0.0.1", volume, api.Pass, []string{"mounted at /opt/provd"}},
		"podman tells systemd":              {map[string]string{"run/systemd/container": "podman\n"}, "", root, api.Fail, []string{"podman"}},
		"a machine of LXC":                  {map[string]string{"run/systemd/container": "lxc\n"}, "", root, api.Pass, []string{"no sign"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("KUBERNETES_SERVICE_HOST", test.kube)
			p := Machine{root: t.TempDir()}
			for name, text := range test.files {
				hosttest.WriteFile(t, p.root, name, text)
			}
			strong, weak := p.containerSigns()
			f := judgeContainer(test.mount, "/opt/provd/provd", strong, weak)
			if f.Result != test.want || (f.Result == api.Fail) != (f.Fix.Text != "") {
				t.Errorf("%+v", f)
			}
			for _, s := range test.wantText {
				if !strings.Contains(f.Seen, s) {
					t.Errorf("%q lacks %q", f.Seen, s)
				}
			}
		})
	}
}

func TestPackageOwners(t *testing.T) {
	root := t.TempDir()
	hosttest.WriteFile(t, root, "var/lib/dpkg/info/provd:amd64.list", "/.\n/bin/provd\n/opt/provd/provd2\n")
	for path, want := range map[string]string{
		"/usr/bin/provd": "provd:amd64", "/bin/provd": "provd:amd64", "/opt/provd/provd": "", "/opt/provd/provd2": "provd:amd64",
	} {
		if got := dpkgOwner(t.Context(), root, path); got != want {
			t.Errorf("dpkg: %s: %q, want %q", path, got, want)
		}
	}

	tools := t.TempDir()
	hosttest.WriteFile(t, tools, "rpm", "#!/bin/sh\n[ \"$4\" = /usr/bin/provd ] && printf provd\n")
	t.Setenv("PATH", tools)
	if got := rpmOwner(t.Context(), root, "/usr/bin/provd"); got != "" {
		t.Errorf("rpm without a database: %q", got)
	}
	hosttest.WriteFile(t, root, "var/lib/rpm/rpmdb.sqlite", "")
	for path, want := range map[string]string{"/usr/bin/provd": "provd", "/opt/provd": ""} {
		if got := rpmOwner(t.Context(), root, path); got != want {
			t.Errorf("rpm: %s: %q, want %q", path, got, want)
		}
	}
	for path, want := range map[string]bool{"/tmp/provd": true, "/tmpfiles/provd": false, "/usr/bin/provd": false} {
		if temporary(path) != want {
			t.Errorf("%s is taken for a place that a package may use: %v", path, want)
		}
	}
	p := Machine{Program: binfile.Program{Path: "/usr/bin/provd"}, root: t.TempDir()}
	hosttest.WriteFile(t, p.root, "usr/lib/sysimage/rpm/Packages.db", "")
	if f := p.binaryInPackage(t.Context()); f.Result != api.Fail || !strings.Contains(f.Fix.Command, "versionlock add provd") {
		t.Errorf("%+v", f)
	}
}
