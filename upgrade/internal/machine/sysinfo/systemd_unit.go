package sysinfo

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// SystemdUnit returns the name of the systemd system service that this process runs in, or "" if there is none. It
// looks for /proc under root, which is "" except in tests.
func SystemdUnit(root string) string {
	text, err := os.ReadFile(filepath.Join("/", root, "proc/self/cgroup"))
	if err != nil {
		return ""
	}

	for line := range strings.Lines(string(text)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) != 3 {
			continue
		}
		controllers := fields[1]
		group := fields[2]

		// systemd uses the unified hierarchy, which lists no controllers, or a named one of its own.
		ofSystemd := controllers == "" || controllers == "name=systemd"
		ofUser := strings.Contains(group, "/user@")
		if !ofSystemd || ofUser {
			continue
		}

		for _, element := range slices.Backward(strings.Split(group, "/")) {
			if strings.HasSuffix(element, ".service") {
				return element
			}
		}
	}
	return ""
}

// DropIn returns a shell command that adds setting to a systemd unit, as the drop-in file name.conf, and restarts the
// unit.
func DropIn(unit, name, setting string) string {
	return DropInWithoutRestart(unit, name, setting) + " && " + ShellLine("sudo", "systemctl", "restart", unit)
}

// DropInWithoutRestart is like [DropIn], for a setting that takes effect without restarting the unit.
func DropInWithoutRestart(unit, name, setting string) string {
	dir := "/etc/systemd/system/" + unit + ".d"
	return ShellLine("sudo", "mkdir", "-p", dir) +
		" && printf '[Service]\\n%s\\n' " + ShellLine(setting) +
		" | " + ShellLine("sudo", "tee", dir+"/"+name+".conf") +
		" && sudo systemctl daemon-reload"
}
