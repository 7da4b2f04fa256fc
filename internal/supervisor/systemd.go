package supervisor

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// A Unit is a service of systemd.
type Unit struct {
	Name string
	User bool // it belongs to a user's service manager
}

// UnitOf returns the innermost service in cgroup, the contents of /proc/PID/cgroup, or the zero Unit. The service need
// not end the path, because it may have its own control groups.
func UnitOf(cgroup string) Unit {
	for line := range strings.Lines(cgroup) {
		// hierarchy:controllers:path; systemd's is 0 or called name=systemd.
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) != 3 {
			continue
		}
		ofSystemd := f[0] == "0" || f[1] == "name=systemd"
		if !ofSystemd {
			continue
		}

		if unit := innermostService(f[2]); unit.Name != "" {
			return unit
		}
	}
	return Unit{}
}

// innermostService returns the last service in the path of a control group, or the zero Unit. A user's service manager
// does not count, but a service below it does.
func innermostService(path string) Unit {
	var unit Unit
	inUser := false
	for part := range strings.SplitSeq(path, "/") {
		switch {
		case !strings.HasSuffix(part, ".service"):
			// A slice, a scope, or a group within a service.
		case strings.HasPrefix(part, "user@"): // a user's service manager
			inUser = true
			unit = Unit{}
		default:
			unit = Unit{Name: part, User: inUser}
		}
	}
	return unit
}

// Properties runs systemctl show, and returns the properties of u with the given comma-separated names.
func (u Unit) Properties(ctx context.Context, names string) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	args := []string{"show", "--property=" + names, "--", u.Name}
	if u.User {
		args = append([]string{"--user"}, args...)
	}
	cmd := exec.CommandContext(ctx, "systemctl", args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		if s := strings.TrimSpace(stderr.String()); s != "" {
			err = fmt.Errorf("%w: %s", err, s)
		}
		return nil, err
	}

	props := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		if k, v, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			props[k] = v
		}
	}
	return props, nil
}

// atRest reports whether systemd has certainly finished with u: it runs nothing there, and has no start ahead. A unit
// that waits for RestartSec is "activating".
func (u Unit) atRest(ctx context.Context) bool {
	props, err := u.Properties(ctx, "ActiveState,SubState,Job")
	if err != nil || props["Job"] != "" {
		return false
	}
	switch props["ActiveState"] {
	case "inactive", "failed":
		return true
	case "active":
		return props["SubState"] == "exited" // RemainAfterExit
	}
	return false
}
