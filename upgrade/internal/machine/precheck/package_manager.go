package precheck

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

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

// dpkgOwner returns the Debian package that lists path, or "" if it finds none.
func dpkgOwner(ctx context.Context, root, path string) string {
	// A package's list has one path per line, so the newlines make only whole paths match.
	wantedLines := []string{"\n" + path + "\n"}
	if short, ok := strings.CutPrefix(path, "/usr"); ok {
		// A package may still list /bin/x where /bin has become a link to /usr/bin.
		wantedLines = append(wantedLines, "\n"+short+"\n")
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
		for _, line := range wantedLines {
			if bytes.Contains(text, []byte(line)) {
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
