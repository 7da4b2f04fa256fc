package liveness

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/leaderlast/leaderlast/internal/procstat"
	"github.com/leaderlast/leaderlast/internal/supervisor"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// A Server is a server on this machine, as seen by another process. It is not safe for concurrent use.
type Server struct {
	path    string // of its binary
	command string // the argument that marks an upgrade command

	cmdline    string         // of the server itself, whose arguments may happen to include command
	known      map[int]string // the start times of the processes that were last found, by PID
	restarters []supervisor.Restarter
	log        *crashlog.Tail
}

// Find returns the running server whose binary is at path, or nil if none is visible. command is the name of the
// application's upgrade command. The caller must close the result.
func Find(ctx context.Context, path, command string) *Server {
	s := &Server{path: path, command: command}
	pids := s.search()
	if len(pids) == 0 {
		return nil
	}

	// Several processes may be the server. The first one supplies the command line and the log.
	pids = likelyServers(pids)
	s.cmdline = cmdlineOf(pids[0])

	// A restarter of any of these processes might bring the server back.
	for _, pid := range pids {
		s.restarters = append(s.restarters, supervisor.RestartersOf(ctx, pid)...)
	}

	// If a restarter is a systemd unit, the server's output may be in that unit's log.
	var unit supervisor.Unit
	for _, r := range s.restarters {
		if r.Unit.Name != "" {
			unit = r.Unit
		}
	}
	s.log = crashlog.Follow(binfile.Program{Path: path}, pids[0], unit)
	return s
}

// likelyServers returns the processes in pids that hold a lock on their binary, as a server does. The others are
// watchdogs and the application's own subcommands. If no lock is visible at all, any process may be the server.
func likelyServers(pids []int) []int {
	if !slices.ContainsFunc(pids, holdsLock) {
		return pids
	}
	return slices.DeleteFunc(pids, func(pid int) bool { return !holdsLock(pid) })
}

// HasProcess reports whether any process of the server exists.
func (s *Server) HasProcess() bool {
	for pid, startTime := range s.known {
		if !procstat.Ended(pid, startTime) {
			return true
		}
	}
	return len(s.search()) > 0
}

// Restarter returns the name of a supervisor or script that may still start the server, or "". Call it about once a
// second while the server has no process.
func (s *Server) Restarter(ctx context.Context) string {
	for _, r := range s.restarters {
		if r.MayRestart(ctx) {
			return r.Name
		}
	}
	return ""
}

// Output returns the server's panic or last lines since it was found, or nil if they cannot be read.
func (s *Server) Output(ctx context.Context) []string { return s.log.Read(ctx) }

// Close closes the server's log files.
func (s *Server) Close() { s.log.Close() }

// search returns the processes of the server, and remembers them.
func (s *Server) search() []int {
	pids := slices.DeleteFunc(procstat.All(), func(pid int) bool { return !s.owns(pid) })
	s.known = make(map[int]string)
	for _, pid := range pids {
		s.known[pid] = procstat.Of(pid).StartTime
	}
	return pids
}

// owns reports whether process pid may belong to the server.
func (s *Server) owns(pid int) bool {
	if pid == os.Getpid() {
		return false
	}
	exe, err := os.Readlink(procFile(pid, "exe"))
	hidden := errors.Is(err, fs.ErrPermission) // it has capabilities, forbids core dumps, or belongs to another user
	if !hidden && binfile.Original(strings.TrimSuffix(exe, " (deleted)")) != s.path {
		return false
	}

	cmdline := cmdlineOf(pid)
	args := strings.Split(cmdline, "\x00")
	if hidden && filepath.Base(args[0]) != filepath.Base(s.path) {
		return false
	}
	isCommand := slices.Contains(args[1:], s.command) && cmdline != s.cmdline && !holdsLock(pid)
	return !isCommand
}

// holdsLock reports whether process pid is known to have locked its binary, as only servers do.
func holdsLock(pid int) bool {
	exe, err := os.Stat(procFile(pid, "exe"))
	return err == nil && sysinfo.HoldsLock(pid, exe.Sys().(*syscall.Stat_t).Ino)
}

func cmdlineOf(pid int) string {
	cmdline, _ := os.ReadFile(procFile(pid, "cmdline"))
	return string(cmdline)
}

func procFile(pid int, name string) string { return "/proc/" + strconv.Itoa(pid) + "/" + name }
