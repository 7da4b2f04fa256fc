package precheck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// keepsPrivileges fails if the new binary would start without privileges that this process has dropped. That is only a
// warning if a failed start would not leave the server down, and in a rollback. It runs only if the server has no
// Startable hook.
func (p Machine) keepsPrivileges() finding {
	dropped := ""
	inheritsPrivileges := p.Method.InPlace || p.Method.Overlaps // otherwise the supervisor restarts the server
	if p.Privileges != nil && inheritsPrivileges {
		dropped = droppedPrivileges(p.Privileges, startup.CurrentPrivileges())
	}
	if dropped == "" {
		// No loss of privileges is known, but only the hook could show that a start would work.
		return notRun("the server has no Startable hook to check whether its settings would load")
	}

	afterFailedStart := "The supervisor then has to start the server again, with the privileges of its first start."
	staysDown := false
	switch {
	case p.Method.Overlaps: // this process still runs while the new one starts
		afterFailedStart = "This process then keeps serving."
	case p.Method.Alone != nil && p.Method.Alone(): // the server has no supervisor
		afterFailedStart = "Nothing would restart the server then: you would have to start it manually."
		staysDown = true
	}

	f := fails("The server has dropped privileges since its start, and the new binary starts without them.", dropped,
		"If a start needs those privileges, to read a key for example, the new binary fails, "+
			"and so would the old one. "+afterFailedStart+" Continue only if a start works without them.", "")
	f.Warns = !staysDown || p.rollsBack()
	return f
}

// droppedPrivileges describes how the process's privileges differ between was and now. It returns "" if they do not.
func droppedPrivileges(was, now *startup.Privileges) string {
	var changes []string
	if was.UID != now.UID || was.GID != now.GID {
		changes = append(changes, fmt.Sprintf("started as %s:%s, runs as %s:%s",
			sysinfo.UserName(was.UID), sysinfo.GroupName(was.GID), sysinfo.UserName(now.UID), sysinfo.GroupName(now.GID)))
	}

	left := slices.DeleteFunc(slices.Clone(was.Groups), func(gid int) bool { return slices.Contains(now.Groups, gid) })
	if len(left) > 0 {
		changes = append(changes, fmt.Sprintf("has left the groups %v", left))
	}

	if was.Bounding != now.Bounding || was.Ambient != now.Ambient {
		changes = append(changes, "has dropped capabilities that an exec does not restore")
	}
	if was.Seccomp != now.Seccomp {
		changes = append(changes, "has installed a seccomp filter")
	}
	return strings.Join(changes, "; ")
}
