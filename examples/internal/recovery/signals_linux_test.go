package recovery

import (
	"io"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/termtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// The commands of a terminal.
const (
	direct   = "exec ./app"
	script   = "./app; sleep 1"
	pipeline = "./app | cat"
)

// startInTerminal runs command in a terminal that closes when command exits, as in tmux. It returns the master side.
func (s app) startInTerminal(command string) (terminal *os.File, closed <-chan struct{}) {
	master, slave := termtest.Open(s, 80, 24)
	// A blocking descriptor would stay open while it is read.
	fd, err := syscall.Dup(int(master.Fd()))
	s.Must(err)
	syscall.CloseOnExec(fd)
	s.Must(syscall.SetNonblock(fd, true))
	master.Close()
	terminal = os.NewFile(uintptr(fd), "terminal")
	cmd := s.Command("sh", "-c", command)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = slave, slave, slave
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	s.Must(cmd.Start())
	slave.Close()
	done := make(chan struct{})
	go io.Copy(io.Discard, terminal)
	go func() { _ = cmd.Wait(); terminal.Close(); close(done) }()
	s.Serves(previous)
	return terminal, done
}

func TestTerminalClosesWithTheServer(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "exec ./app,exit1")
	for _, c := range [][2]string{{direct, "panic"}, {direct, "exit1"}, {direct, "exit0"}, {script, "exit1"}} {
		matrix.Run(c[0]+","+c[1], func(t *testing.T) {
			s := install(t, longTrial)
			_, closed := s.startInTerminal(c[0])
			pid := s.onTrial()
			s.fault(c[1])
			<-closed
			if c[1] == "exit0" { // only the second one rolls back
				s.ServesInPlaceOf(release, pid)
				s.fault(c[1])
			}
			s.Serves(previous)
			s.awaitStatus(`"PutBack"`)
		})
	}
	matrix.Run("bake time", func(t *testing.T) {
		s := install(t)
		s.startInTerminal(direct)
		pid := s.baking()
		s.fault("exit1")
		s.ServesInPlaceOf(release, pid)
	})
}

func TestSignalledServerStaysStopped(t *testing.T) {
	t.Parallel()
	closeIt := func(_ app, terminal *os.File) { terminal.Close() }
	hangUpAll := func(s app, _ *os.File) { s.signal(syscall.SIGHUP, s.Processes()...) }
	matrix := tiertest.NewMatrix(t, "closed, handled", "Ctrl-C")
	for name, c := range map[string]struct {
		command, handler string
		stop             func(app, *os.File)
	}{
		"closed":                {direct, "", closeIt},
		"closed, handled":       {direct, "0", closeIt},
		"closed script":         {script, "1", closeIt},
		"SIGHUP to all handled": {direct, "1", hangUpAll},
		"Ctrl-C":                {direct, "", func(_ app, terminal *os.File) { terminal.WriteString("\x03") }},
	} {
		matrix.Run(name, func(t *testing.T) {
			s := install(t, longTrial, "ON_HUP="+c.handler)
			terminal, _ := s.startInTerminal(c.command)
			s.onTrial()
			c.stop(s, terminal)
			s.staysStopped()
		})
	}
}

func TestCtrlCReachesTheRecoveredServer(t *testing.T) {
	s := install(t, longTrial)
	terminal, _ := s.startInTerminal(pipeline)
	s.onTrial()
	s.fault("panic")
	s.Serves(previous)
	terminal.WriteString("\x03")
	s.Await("all processes have exited", func() bool { return len(s.Processes()) == 0 })
}

func TestHandOverInATerminal(t *testing.T) {
	t.Parallel()
	matrix := tiertest.NewMatrix(t, "its command")
	matrix.Run("its command", func(t *testing.T) {
		s := install(t, "HAND_OVER="+both)
		s.startInTerminal(direct)
		s.Run("--yes RELEASE", upgradecmd.CodeRefused, "is the command of its terminal")
	})
	matrix.Run("a script", func(t *testing.T) {
		s := install(t, "HAND_OVER="+both)
		_, closed := s.startInTerminal(script)
		s.Run("--yes RELEASE", 0)
		<-closed
		s.Run("status", 0, release)
	})
	matrix.Run("rollback", func(t *testing.T) {
		s := install(t, "HAND_OVER="+release)
		s.startInTerminal(direct)
		s.Run("--yes --skip-check next-upgrade RELEASE", 0)
		pid := s.Serves(release)
		if s.Run("rollback --yes --watch", 0); s.Serves(previous) != pid {
			t.Error("the rollback has not kept the process")
		}
	})
}

func TestLogRotation(t *testing.T) {
	t.Parallel()
	rotate := func(s app) {
		s.signal(syscall.SIGHUP, s.Processes()...)
		s.AwaitLog(release + " reloads")
	}
	matrix := tiertest.NewMatrix(t, "trial", "put-back")
	matrix.Run("trial", func(t *testing.T) {
		s := start(t, longTrial, "ON_HUP=reload")
		s.onTrial()
		rotate(s)
		s.fault("panic")
		s.Serves(previous)
	})
	matrix.Run("no handler", func(t *testing.T) {
		s := start(t, longTrial)
		s.onTrial()
		s.signal(syscall.SIGHUP, s.Processes()...)
		s.AwaitLog("it was stopped by SIGHUP")
		s.staysStopped()
	})
	matrix.Run("bake time", func(t *testing.T) {
		s := start(t, "ON_HUP=reload")
		pid := s.baking()
		rotate(s)
		time.Sleep(5 * time.Second) // an exit right after the signal would be its effect
		s.fault("exit1")
		s.ServesInPlaceOf(release, pid)
	})
	for _, stage := range []string{"initializes", "boots"} {
		matrix.Run("successor "+stage, func(t *testing.T) {
			s := start(t, "HAND_OVER="+both)
			reached, resume := s.PauseAt(release + " " + stage)
			s.beginUpgrade()
			pid := reached(1)
			if s.signal(syscall.SIGHUP, pid); stage == "initializes" {
				pid = reached(2)
			}
			resume()
			s.awaitStatus(`"finished"`)
			if s.Serves(release) != pid {
				t.Error("the successor was started again")
			}
			s.signal(syscall.SIGHUP, pid) // it has no handler
			s.staysStopped()
		})
	}
	matrix.Run("put-back", func(t *testing.T) {
		s := start(t, longTrial)
		s.onTrial()
		reached, resume := s.PauseAt(previous + " boots")
		cmd := s.Upgrade("put-back", "--yes", "--program", "app")
		wait := s.Expect(cmd)
		reached(1)
		s.signal(syscall.SIGHUP, cmd.Process.Pid)
		resume()
		wait(0)
	})
}
