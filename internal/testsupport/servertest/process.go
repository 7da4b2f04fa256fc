package servertest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/leaderlast/leaderlast/internal/subprocess"
)

type process struct {
	cmd    *exec.Cmd
	exited chan error
}

// Start starts cmd, which comes from Command, as the server. It does not wait until the server is ready.
func (s *Server) Start(cmd *exec.Cmd) {
	s.Helper()
	log, err := os.OpenFile(s.logPath(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	s.Must(err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	subprocess.OwnSession(cmd)
	s.Must(cmd.Start())
	s.reaper.setGroup(strconv.Itoa(cmd.Process.Pid))
	p := &process{cmd, make(chan error, 1)}
	s.process = p
	go func() { p.exited <- cmd.Wait() }()
}

// Crashed reports whether the started process has exited with an error. A watchdog may have replaced it since.
func (s *Server) Crashed() bool {
	if s.process == nil || len(s.process.exited) == 0 {
		return false
	}
	err := <-s.process.exited
	s.process.exited <- err
	return err != nil
}

// Terminate sends SIGTERM to the started process only. It waits until that process and all of Processes have exited,
// and returns the result of the started process.
func (s *Server) Terminate() error {
	s.Helper()
	s.Must(s.process.cmd.Process.Signal(syscall.SIGTERM))
	s.Await("the server has exited", func() bool { return len(s.process.exited) > 0 && len(s.Processes()) == 0 })
	return <-s.process.exited
}

// Stop stops the server as a service manager would, also if a successor has replaced the started process.
func (s *Server) Stop() {
	s.Helper()
	signal(s.Processes(), syscall.SIGTERM)
	s.Await("the server has exited after SIGTERM", func() bool { return len(s.Processes()) == 0 })
	s.Kill()
}

// Kill kills the server with its watchdog, successors and children, and waits until their locks and ports are free.
func (s *Server) Kill() {
	s.Helper()
	killed := s.family()
	if s.process != nil {
		subprocess.KillGroup(s.process.cmd) // includes children that have another binary and environment
		s.process = nil
		s.reaper.setGroup("")
	}
	s.Await("all processes of the server have exited", func() bool {
		found := s.family()
		signal(found, syscall.SIGKILL)
		killed = append(killed, found...)
		return len(found) == 0 && !slices.ContainsFunc(killed, hasOpenFiles)
	})
}

// AwaitExit waits until the server's process pid has exited, and has released its port.
func (s *Server) AwaitExit(pid int) {
	s.Helper()
	s.Await("the server has exited", func() bool { return !slices.Contains(s.Processes(), pid) && !hasOpenFiles(pid) })
}

// hasOpenFiles reports whether any thread of pid has files open. They may outlive the process's first thread.
func hasOpenFiles(pid int) bool {
	open, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/fd/*", pid))
	return len(open) > 0
}

// Processes returns the IDs of the processes that run a binary in Dir.
func (s *Server) Processes() []int { return findProcesses(s.runsBinary) }

func (s *Server) runsBinary(proc string) bool {
	exe, _ := os.Readlink(proc + "/exe")
	return strings.HasPrefix(exe, s.Dir+"/")
}

// family returns the PIDs of the processes that run a binary in Dir or have the server's marker in their environment.
func (s *Server) family() []int {
	return findProcesses(func(proc string) bool {
		env, _ := os.ReadFile(proc + "/environ")
		return strings.Contains(string(env), s.marker) || s.runsBinary(proc)
	})
}

func findProcesses(match func(proc string) bool) (pids []int) {
	all, _ := filepath.Glob("/proc/[0-9]*")
	for _, proc := range all {
		if pid, err := strconv.Atoi(filepath.Base(proc)); err == nil && match(proc) {
			pids = append(pids, pid)
		}
	}
	return pids
}

func signal(pids []int, sig os.Signal) {
	for _, pid := range pids {
		if p, err := os.FindProcess(pid); err == nil {
			p.Signal(sig) // fails if the process has exited meanwhile
			p.Release()
		}
	}
}
