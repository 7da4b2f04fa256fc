package precheck

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// fileSystem checks that the binary's file system is mounted neither read-only nor noexec.
func (p Machine) fileSystem(context.Context) finding {
	dir := p.writableDir()
	mount, err := sysinfo.MountOf(dir)
	switch {
	case unsupported(err):
		return notRun("mounts are not checked on this operating system")
	case errors.Is(err, fs.ErrNotExist):
		return notRun("%s is missing, see binary-unchanged", dir)
	case err != nil:
		return fails("The file system of the binary cannot be inspected.", err.Error(),
			"Check that the disk is responding.", sysinfo.ShellLine("findmnt", "-T", dir))
	}

	where := fmt.Sprintf("%s (%s)", mount.Point, mount.Type)
	if mount.Point == "" {
		where = dir
	}
	unit := sysinfo.SystemdUnit(p.root)

	switch {
	case mount.ReadOnly && !mount.FSReadOnly && unit != "":
		// It is read-only just for this service, as with ProtectSystem=.
		return fails("The directory of the binary is read-only for the server.",
			where+" is mounted read-only for "+unit,
			"Let the service write to that directory, or move the binary to its state directory.",
			sysinfo.DropIn(unit, "upgrade", "ReadWritePaths="+dir))
	case mount.ReadOnly:
		return fails("The file system of the binary is read-only.", where+" is mounted read-only",
			"Mount it read-write, or install the binary on another file system.",
			remountCommand("rw", mount, dir))
	case mount.NoExec:
		return fails("The file system of the binary does not allow execution.", where+" is mounted noexec",
			"Mount it without noexec, or install the binary on another file system.",
			remountCommand("exec", mount, dir))
	}
	return passes("%s on %s", dir, where)
}

// remountCommand returns a shell command that remounts m with option or, if the mount point is unknown, shows the mount
// of dir.
func remountCommand(option string, m sysinfo.Mount, dir string) string {
	if m.Point == "" {
		return sysinfo.ShellLine("findmnt", "-T", dir)
	}
	if option == "rw" && !m.FSReadOnly {
		option = "bind,rw" // the file system is writable, this mount of it is not
	}
	return sysinfo.ShellLine("sudo", "mount", "-o", "remount,"+option, m.Point)
}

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
	all := slices.Concat(strong, weak)
	seen := strings.Join(all, ", ")

	inContainer := len(strong) > 0 || len(weak) > 1
	onVolume := !layered && m.Point != "/" && m.Point != ""
	switch {
	case inContainer && !onVolume:
		return fails("The binary belongs to a container image.", seen,
			"Build an image with the new binary and replace the container, or keep the binary on a volume.", "")
	case len(all) == 0:
		return passes("no sign of a container").titled("No container was detected.")
	case inContainer:
		return passes("in a container (%s), but on a volume mounted at %s", seen, m.Point)
	}
	return passes("%s alone is not conclusive", seen).titled("No container image was detected.")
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

// binaryInPackage checks that neither dpkg nor rpm manages the binary.
func (p Machine) binaryInPackage(ctx context.Context) finding {
	path := p.Program.Path
	const title = "The binary is managed by a package manager."
	const todo = "Upgrade it as a package, or keep the package manager from touching it."
	if p.root == "" && temporary(path) {
		return passes("no package has files in the directory of %s", path)
	}
	if name := dpkgOwner(ctx, p.root, path); name != "" {
		return fails(title, path+" belongs to the Debian package "+name, todo, sysinfo.ShellLine("sudo", "apt-mark", "hold", name))
	}
	if name := rpmOwner(ctx, p.root, path); name != "" {
		return fails(title, path+" belongs to the RPM package "+name, todo, sysinfo.ShellLine("sudo", "dnf", "versionlock", "add", name))
	}
	if ctx.Err() != nil {
		return notRun("the package databases did not answer in time")
	}
	return passes("no package owns %s", path)
}

// temporary reports whether path is in a temporary directory. Packages install nothing there, so the caller can save
// the tenth of a second that reading their file lists takes.
func temporary(path string) bool {
	return slices.ContainsFunc([]string{"/tmp/", "/var/tmp/", "/run/", "/dev/shm/"}, func(dir string) bool {
		return strings.HasPrefix(path, dir)
	})
}

// dpkgOwner returns the Debian package that lists path. A package may still
// name /bin/x where /bin has become a link to /usr/bin.
func dpkgOwner(ctx context.Context, root, path string) string {
	names := []string{"\n" + path + "\n"}
	if short, ok := strings.CutPrefix(path, "/usr"); ok {
		names = append(names, "\n"+short+"\n")
	}

	lists, _ := filepath.Glob(filepath.Join("/", root, "var/lib/dpkg/info/*.list"))
	for _, list := range lists {
		if ctx.Err() != nil {
			return ""
		}
		text, err := os.ReadFile(list)
		if err != nil {
			continue
		}
		for _, n := range names {
			if bytes.Contains(text, []byte(n)) {
				return strings.TrimSuffix(filepath.Base(list), ".list")
			}
		}
	}
	return ""
}

// rpmOwner returns the RPM package that owns path, or "". It runs rpm only if the machine has an RPM database.
func rpmOwner(ctx context.Context, root, path string) string {
	found := false
	for _, db := range []string{"var/lib/rpm", "usr/lib/sysimage/rpm"} {
		files, _ := filepath.Glob(filepath.Join("/", root, db, "[Prp]*"))
		found = found || len(files) > 0
	}
	tool, err := exec.LookPath("rpm")
	if !found || err != nil {
		return ""
	}
	cmd := exec.CommandContext(ctx, tool, "-qf", "--queryformat", "%{NAME}", path)
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if err != nil {
		return "" // not owned, or rpm failed; the check is only a warning
	}
	return strings.TrimSpace(string(out))
}
