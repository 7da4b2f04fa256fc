package systemdtest

import (
	"bufio"
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A unit runs, can read the bound directories, and is reachable.
func TestBoot(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "word"), []byte("hello\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	m := Boot(t, map[string]string{"/srv/test": dir})
	m.Must(`printf '[Socket]
ListenStream=127.0.0.1:7000
Accept=yes
' > /run/systemd/system/greet.socket
		printf '[Service]
StandardInput=socket
ExecStart=/bin/cat /srv/test/word
' > /run/systemd/system/greet@.service
		systemctl daemon-reload && systemctl start greet.socket`)
	conn, err := m.Dial(t.Context(), "tcp", "127.0.0.1:7000")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if line, err := bufio.NewReader(conn).ReadString('\n'); line != "hello\n" {
		t.Errorf("said %q, %v", line, err)
	}
	if out, err := m.Run("exit 3"); err == nil {
		t.Errorf("a command that fails: %q, no error", out)
	}
}

// Concurrent machines do not affect each other's units, even with the same unit name.
func TestBootApart(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	const unit = `printf '[Service]
ExecStart=/bin/sleep 1000
' > /run/systemd/system/sleeps.service && systemctl daemon-reload && systemctl start sleeps`
	a, b := Boot(t, nil), Boot(t, nil)
	a.Must(unit)
	b.Must(unit)
	pid := b.Must("systemctl show --property=MainPID --value sleeps")
	a.Must("systemctl stop sleeps")
	for _, m := range []*Machine{a, b} {
		if log, _ := m.Run("journalctl --no-pager -u sleeps | grep 'control group'"); log != "" {
			t.Errorf("systemd cannot kill what is in its own group: %s", log)
		}
	}
	b.Must("kill -0 " + pid) // the other machine's unit keeps running
}
