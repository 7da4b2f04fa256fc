package restart

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

// The warnings are about the whole process, and name only a few sockets. So this test runs in a process of its own,
// without the sockets that other tests have left open.
func TestHandOverNamesWhatIsNotPassedOn(t *testing.T) {
	const inOwnProcess = "RESTART_TEST_OWN_PROCESS"
	if os.Getenv(inOwnProcess) == "" {
		child := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), inOwnProcess+"=1")
		output, err := child.CombinedOutput()
		if err != nil {
			t.Errorf("the test process failed: %v", err)
		}
		t.Logf("%q", output)
		return
	}

	t.Run("all of proc", testHandOverNamesWhatIsNotPassedOn)
	t.Run("without fdinfo", func(t *testing.T) {
		hosttest.Hide(t, "/proc/self/fdinfo")
		testHandOverNamesWhatIsNotPassedOn(t)
	})
}

func testHandOverNamesWhatIsNotPassedOn(t *testing.T) {
	s, dir := newSockets(t, Config{KeepChildren: true}), t.TempDir()
	addr := ownAddr(t)
	must := func(c io.Closer, err error) io.Closer {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	lock := func(name string, l unix.Flock_t) string {
		f := must(os.Create(filepath.Join(dir, name))).(*os.File)
		must(f, unix.FcntlFlock(f.Fd(), unix.F_SETLK, &l))
		return f.Name()
	}
	passed := must(s.Listen(t.Context(), "tcp", addr)).(net.Listener).Addr().String()
	packets := must(s.ListenPacket(t.Context(), "udp", addr)).(net.PacketConn).LocalAddr().String()
	named := map[string]bool{
		"tcp " + passed:  false,
		"udp " + packets: false,
		"udp " + must(net.Dial("udp", packets)).(net.Conn).LocalAddr().String():                    false,
		"tcp " + must(net.Listen("tcp", addr)).(net.Listener).Addr().String():                      true,
		"udp " + must(net.ListenPacket("udp", addr)).(net.PacketConn).LocalAddr().String():         true,
		"unix " + must(net.Listen("unix", filepath.Join(dir, "s"))).(net.Listener).Addr().String(): true,
		lock("whole", unix.Flock_t{Type: unix.F_WRLCK}):                                            true,
		lock("part", unix.Flock_t{Type: unix.F_WRLCK, Len: 1}):                                     true,
		lock("shared", unix.Flock_t{Type: unix.F_RDLCK}):                                           false,
	}
	warnings := fmt.Sprint(errors.Join(s.HandOver(HandOverConfig{}).Warnings(t.Context())...))
	for name, want := range named {
		if strings.Contains(warnings, name) != want {
			t.Errorf("want %s named: %v; got %s", name, want, warnings)
		}
	}
}

func TestPacketSocketOfAClient(t *testing.T) {
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	port := strings.Fields(string(text))[0]
	for addr, want := range map[string]bool{
		"[::]:" + port: true, "0.0.0.0:0": true, "[::]:53": false, "127.0.0.1:" + port: false,
	} {
		if isEphemeralAddr(addr) != want {
			t.Errorf("%s: want %v", addr, want)
		}
	}
}

func TestPacketSocketOfAClientWithoutProcSys(t *testing.T) {
	hosttest.Hide(t, "/proc/sys")
	if !isEphemeralAddr("[::]:40000") || isEphemeralAddr("[::]:53") {
		t.Error("the default range of ports is not assumed")
	}
}
