package putback

import (
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/privilege"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// switchUser drops root privileges to those of the server p, so that written files and started processes belong to the
// server's user. If p is nil, it uses the owner of the journal file. It does nothing unless this process is root.
// The saved user ID stays root for [Plan.asRoot]; an exec discards it.
func switchUser(p *process, journal string) error {
	if os.Geteuid() != 0 {
		return nil
	}

	uid, gid, groups, err := serverUser(p, journal)
	if err != nil {
		return err
	}
	if uid == 0 {
		return nil
	}

	err = privilege.CheckCalls("changing the user", unix.SYS_SETGID, unix.SYS_SETGROUPS, unix.SYS_SETRESUID)
	if err != nil {
		return fmt.Errorf("%w; run the command as %s, or outside the service", err, sysinfo.UserName(uid))
	}

	// The user comes last, because changing groups needs root.
	if err := syscall.Setgroups(groups); err != nil {
		return os.NewSyscallError("setgroups", err)
	}
	if err := syscall.Setgid(gid); err != nil {
		return os.NewSyscallError("setgid", err)
	}
	return os.NewSyscallError("setresuid", syscall.Setresuid(uid, uid, 0))
}

// serverUser returns the effective user and the groups of the server p or, if p is nil, the owner of the file journal.
func serverUser(p *process, journal string) (uid, gid int, groups []int, err error) {
	if p == nil {
		info, err := os.Stat(journal)
		if err != nil {
			return 0, 0, nil, err
		}
		uid, gid, _ = sysinfo.FileOwner(info)
		return uid, gid, []int{gid}, nil
	}

	// Each field lists the real ID first, and then the effective one.
	uids := p.ids("Uid")
	gids := p.ids("Gid")
	if len(uids) < 2 || len(gids) < 2 {
		return 0, 0, nil, fmt.Errorf("the user of process %d is not known: %w", p.pid, fs.ErrInvalid)
	}
	return uids[1], gids[1], p.ids("Groups"), nil
}

// seesAll reports whether this process is root, and may inspect those of other users. In a container it often may not.
func seesAll() bool {
	return os.Geteuid() == 0 && slices.Contains((&process{pid: os.Getpid()}).capabilities("CapEff"), unix.CAP_SYS_PTRACE)
}

// asRoot suspends switchUser until undo is called, because /proc may deny the server's own user access to the server.
func (p *Plan) asRoot() (undo func()) {
	user := os.Geteuid()
	if !p.root || user == 0 {
		return func() {}
	}
	if syscall.Seteuid(0) != nil {
		return func() {}
	}
	return func() {
		if err := syscall.Seteuid(user); err != nil {
			panic(err) // the server must never be started as root
		}
	}
}
