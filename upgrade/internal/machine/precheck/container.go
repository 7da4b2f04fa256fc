package precheck

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// container checks that the binary is not part of a container image, where recreating the container would undo the
// upgrade. A binary on a mounted volume passes.
func (p Machine) container(context.Context) finding {
	m, err := sysinfo.MountOf(p.Program.Path)
	if err != nil {
		m, err = sysinfo.MountOf(p.Program.Dir())
	}
	if err != nil && !unsupported(err) {
		return notRun("%v", err)
	}
	strong, weak := p.containerSigns()
	return judgeContainer(m, p.Program.Path, strong, weak)
}

// judgeContainer decides whether the binary at path, on mount m, is part of a container image. That takes one strong
// sign of a container or two weak ones. Weak signs also occur on ordinary machines: live systems and routers have a
// persistent overlay file system, for example.
func judgeContainer(m sysinfo.Mount, path string, strong, weak []string) finding {
	layered := m.Type == "overlay" || m.Type == "aufs" || m.Type == "fuse.fuse-overlayfs"
	if layered {
		weak = append([]string{m.Type + " file system under " + path}, weak...)
	}
	if len(strong)+len(weak) == 0 {
		return passes("no sign of a container").titled("No container was detected.")
	}

	seen := strings.Join(slices.Concat(strong, weak), ", ")
	if len(strong) == 0 && len(weak) == 1 {
		return passes("%s alone is not conclusive", seen).titled("No container image was detected.")
	}

	onVolume := !layered && m.Point != "/" && m.Point != ""
	if onVolume {
		return passes("in a container (%s), but on a volume mounted at %s", seen, m.Point)
	}
	return fails("The binary belongs to a container image.", seen,
		"Build an image with the new binary and replace the container, or keep the binary on a volume.", "")
}

// containerSigns returns the strong and weak evidence that this process runs in a container. It ignores system
// containers (LXC, nspawn), whose file systems persist.
func (p Machine) containerSigns() (strong, weak []string) {
	at := func(path string) string { return filepath.Join("/", p.root, path) }

	// Marker files of container runtimes.
	if _, err := os.Lstat(at("run/.containerenv")); err == nil {
		strong = append(strong, "/run/.containerenv")
	}
	if text, err := os.ReadFile(at("run/systemd/container")); err == nil {
		switch name := strings.TrimSpace(string(text)); name {
		case "docker", "podman", "oci", "rkt", "wsl-docker":
			strong = append(strong, "/run/systemd/container ("+name+")")
		}
	}

	// The mounts and cgroups that runtimes set up.
	if text, err := os.ReadFile(at("proc/self/mountinfo")); err == nil {
		if store := layerStore(string(text)); store != "" {
			strong = append(strong, "layers from "+store)
		}
	}
	for _, file := range []string{"proc/self/cgroup", "proc/1/cgroup"} {
		text, err := os.ReadFile(at(file))
		if err != nil {
			continue
		}
		if word := containerCgroup(string(text)); word != "" {
			strong = append(strong, "/"+file+" ("+word+")")
			break
		}
	}

	// These also occur on ordinary machines.
	if _, err := os.Lstat(at(".dockerenv")); err == nil {
		weak = append(weak, "/.dockerenv")
	}
	if os.Getenv("KUBERNETES_SERVICE_HOST") != "" {
		weak = append(weak, "KUBERNETES_SERVICE_HOST")
	}
	return strong, weak
}

// layerStore returns the container runtime's directory that holds the layers of the root file system according to
// mountinfo, or "" if there is none. This is the only reliable sign of a container that has its own cgroup namespace.
func layerStore(mounts string) string {
	for line := range strings.Lines(mounts) {
		// See proc_pid_mountinfo(5): the fifth field is the mount point, and the last has the file system's options.
		fields := strings.Fields(line)
		if len(fields) < 10 || fields[4] != "/" {
			continue
		}

		for option := range strings.SplitSeq(fields[len(fields)-1], ",") {
			name, layers, _ := strings.Cut(option, "=")
			if name != "lowerdir" && name != "upperdir" {
				continue
			}
			if store := runtimeStore(layers); store != "" {
				return store
			}
		}
	}
	return ""
}

// runtimeStore returns the container runtime's directory that holds one of layers, a list of paths separated by colons.
// It returns "" if there is none.
func runtimeStore(layers string) string {
	stores := []string{"/docker/", "/containers/storage/", "/io.containerd.", "/containerd/", "/buildkit/"}
	for layer := range strings.SplitSeq(layers, ":") {
		for _, store := range stores {
			if before, _, found := strings.Cut(layer, store); found {
				return before + strings.TrimRight(store, "/.")
			}
		}
	}
	return ""
}

// containerCgroup returns the path element in text, the content of /proc/PID/cgroup, that indicates a container, or ""
// if there is none. A runtime's own service, such as docker.service, does not count.
func containerCgroup(text string) string {
	for line := range strings.Lines(text) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) != 3 {
			continue
		}
		for element := range strings.SplitSeq(f[2], "/") {
			if element == "docker" || element == "kubepods" || element == "kubepods.slice" {
				return element
			}
			for _, prefix := range []string{"docker-", "libpod-", "cri-containerd-", "crio-"} {
				if strings.HasPrefix(element, prefix) && !strings.HasSuffix(element, ".service") {
					return element
				}
			}
		}
	}
	return ""
}
