package machinetest

import (
	"os"
	"path/filepath"
	"testing"
)

// A machine has its own init process, this machine's binaries and the bound directories. It stops when init exits.
func TestStart(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "word"), []byte("hello\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	m := Start(t, map[string]string{"/srv/test": dir}, "/bin/cat", "/srv/test/word", "-")
	if out := m.Must("cat /srv/test/word /proc/1/comm; ls " + dir + " 2>&1 | grep -c 'No such'"); out != "hello\ncat\n1" {
		t.Errorf("in the machine: %s", out)
	}
	if out, err := m.Run("exit 3"); err == nil {
		t.Errorf("a command that fails: %q, no error", out)
	}
	m.Run("kill -KILL -1") // all processes except init
	select {
	case <-m.Ended():
		t.Error("it ended with a process that is not its first")
	default:
	}
	m.Stop()
	<-m.Ended()
}
