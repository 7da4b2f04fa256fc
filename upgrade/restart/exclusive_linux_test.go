package restart

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// It is not parallel, because the warnings are about the whole process.
func TestHandOverNamesWhatIsNotPassedOn(t *testing.T) {
	s, dir := newSockets(t, Config{KeepChildren: true}), t.TempDir()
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
	passed := must(s.Listen(t.Context(), "tcp", ownAddr(t))).(net.Listener).Addr().String()
	packets := must(s.ListenPacket(t.Context(), "udp", ownAddr(t))).(net.PacketConn).LocalAddr().String()
	named := map[string]bool{
		"tcp " + passed:  false,
		"udp " + packets: false,
		"udp " + must(net.Dial("udp", packets)).(net.Conn).LocalAddr().String():                    false,
		"tcp " + must(net.Listen("tcp", ownAddr(t))).(net.Listener).Addr().String():                true,
		"udp " + must(net.ListenPacket("udp", ownAddr(t))).(net.PacketConn).LocalAddr().String():   true,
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
