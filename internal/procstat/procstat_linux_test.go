package procstat

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOfARealProcess(t *testing.T) {
	const name = "a) R 1 (\nb"
	path := filepath.Join(t.TempDir(), name)
	if err := os.Symlink("/bin/sh", path); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Cmd{Path: path, Args: []string{"sh", "-c", "exit 7"}, SysProcAttr: &unix.SysProcAttr{Setpgid: true}}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	pid := cmd.Process.Pid
	for unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR {
	}
	session, _ := unix.Getsid(0)
	if s := Of(pid); s.Name != name || s.State != "Z" || s.Parent != os.Getpid() || s.Group != pid ||
		s.Session != session || unix.WaitStatus(s.ExitCode).ExitStatus() != 7 || !s.Exited() {
		t.Errorf("the zombie is %+v", s)
	}
	_ = cmd.Wait()
	if s := Of(pid); s != (Stat{}) {
		t.Errorf("the reaped process is %+v", s)
	}
	if s := Read("/proc/self"); s.Exited() || s.Parent != os.Getppid() {
		t.Errorf("this process is %+v", s)
	}
}

func TestShortFiles(t *testing.T) {
	for text, want := range map[string]Stat{
		"":          {},
		"1 (name":   {},
		"1 (name) ": {},
		"1 (name) S 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23\n": {
			Name: "name", State: "S", Parent: 4, Group: 5, Session: 6, Terminal: 7, Flags: 9, StartTime: "22",
			ExitCode: -1, ChildFaults: 11},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "stat"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := Read(dir); got != want {
			t.Errorf("%q: got %+v, want %+v", text, got, want)
		}
	}
}
