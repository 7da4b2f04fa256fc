//go:build unix

package restart

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

// boundTo returns an inherited listener that was requested as "network address", and is bound to addr.
func boundTo(asked, addr string) *inheritedFile {
	h := &inheritedFile{addr: addr}
	h.Kind = kindListener
	h.Network, h.Addr, _ = strings.Cut(asked, " ")
	h.network = strings.TrimRight(h.Network, "46")
	return h
}

func TestInheritedSocketMatches(t *testing.T) {
	for _, c := range []struct {
		before, bound, now string
		want               bool
	}{
		{"tcp 127.0.0.1:80", "127.0.0.1:80", "tcp localhost:http", true},
		{"tcp localhost:80", "127.0.0.1:80", "tcp4 127.0.0.1:80", true},
		{"tcp 127.0.0.1:0", "127.0.0.1:80", "tcp 127.0.0.1:80", true},
		{"tcp 127.0.0.1:0", "127.0.0.1:80", "tcp 127.0.0.1:0", true},
		{"tcp :80", "[::]:80", "tcp 0.0.0.0:http", true},
		{"tcp :80", "[::]:80", "tcp [::]:80", true},
		{"tcp [fe80::1%a]:80", "[fe80::1]:80", "tcp [fe80::1%a]:80", true},

		{"tcp :80", "[::]:80", "tcp 127.0.0.1:80", false}, // a wildcard does not match a narrower address
		{"tcp :80", "[::]:80", "tcp4 :80", false},
		{"tcp :80", "[::]:80", "tcp6 :80", false},
		{"tcp4 :80", "0.0.0.0:80", "tcp :80", false},
		{"tcp 127.0.0.1:80", "127.0.0.1:80", "tcp :80", false},
		{"tcp 127.0.0.1:80", "127.0.0.1:80", "tcp 127.0.0.2:80", false},
		{"tcp 127.0.0.1:80", "127.0.0.1:80", "tcp 127.0.0.1:81", false},
		{"tcp 127.0.0.1:80", "127.0.0.1:80", "tcp 127.0.0.1:0", false},
		{"tcp 127.0.0.1:80", "127.0.0.1:80", "udp 127.0.0.1:80", false},
		{"tcp [::1]:80", "[::1]:80", "tcp localhost:80", false},
		{"tcp localhost:80", "127.0.0.9:80", "tcp localhost:80", false}, // the name now resolves to another address
		{"tcp [fe80::1%a]:80", "[fe80::1]:80", "tcp [fe80::1%b]:80", false},
	} {
		if got := boundTo(c.before, c.bound).matches(t.Context(), boundTo(c.now, "").key); got != c.want {
			t.Errorf("%s at %s is %s: %v", c.before, c.bound, c.now, got)
		}
	}
}

// blocks agrees with the kernel, for each pair of these.
func TestBlocks(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the BSDs let a wildcard and a narrower address share a port")
	}
	kinds := []string{"tcp :", "tcp4 :", "tcp 0.0.0.0:", "tcp 127.0.0.1:", "tcp 127.0.0.2:"}
	if l, err := net.Listen("tcp6", "[::1]:0"); err == nil {
		l.Close()
		kinds = append(kinds, "tcp6 :")
	}
	for _, first := range kinds {
		for _, second := range kinds {
			h := boundTo(first+"0", "")
			l, err := net.Listen(h.Network, h.Addr)
			if err != nil {
				t.Fatal(err)
			}
			h.addr = l.Addr().String()
			_, port, _ := net.SplitHostPort(h.addr)
			want := boundTo(second+port, "")
			addr, _ := net.ResolveTCPAddr(want.Network, want.Addr)
			blocks := h.blocks(want.Network, addr.AddrPort())
			other, err := net.Listen(want.Network, want.Addr)
			if err == nil {
				other.Close()
			}
			// Where it does not block, a socket of another test may have that port.
			if blocks && err == nil || !blocks && err != nil && isFreeWithout(l, want.key) {
				t.Errorf("%s blocks %s: %v, and the kernel says %v", first, second, blocks, err)
			}
			l.Close()
		}
	}
	if boundTo("udp :53", "[::]:53").blocks("tcp", netip.MustParseAddrPort("127.0.0.1:53")) {
		t.Error("UDP blocks TCP")
	}
}

// isFreeWithout closes l, and reports whether k can be bound then.
func isFreeWithout(l net.Listener, k key) bool {
	syscall.ForkLock.Lock() // no child that is being forked holds l
	defer syscall.ForkLock.Unlock()
	l.Close()
	other, err := net.Listen(k.Network, k.Addr)
	if err == nil {
		other.Close()
	}
	return err == nil
}

// receive makes s inherit the socket of l, and closes l.
func receive(t *testing.T, s *Sockets, l net.Listener, k key) *inheritedFile {
	t.Helper()
	fd, err := duplicate(l.(syscall.Conn))
	if err != nil {
		t.Fatal(err)
	}
	h := adopt(fd)
	h.inspect()
	h.key = k
	s.inherited, s.received = append(s.inherited, h), append(s.received, h)
	if u, ok := l.(*net.UnixListener); ok {
		u.SetUnlinkOnClose(false)
	}
	l.Close()
	t.Cleanup(func() { s.Ready() })
	return h
}

// Only the unclaimed socket that blocks the address is closed.
func TestBindClosesWhatBlocks(t *testing.T) {
	s := newWith(t, nil)
	wide, err := net.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	other := proctest.Listen(t)
	_, port, _ := net.SplitHostPort(wide.Addr().String())
	receive(t, s, wide, key{kindListener, "tcp", ":" + port})
	stays := receive(t, s, other, key{kindListener, "tcp", other.Addr().String()})
	l, err := s.Listen(t.Context(), "tcp", "127.0.0.1:"+port)
	if err != nil || l.Addr().String() != "127.0.0.1:"+port {
		t.Fatalf("%v, %v", l, err)
	}
	defer l.Close()
	if len(s.inherited) != 1 || s.inherited[0] != stays {
		t.Errorf("left are %v", s.inherited)
	}
	// A socket that is in use still blocks its address.
	used, err := s.Listen(t.Context(), "tcp", other.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer used.Close()
	if found, _ := s.closeBlocking("tcp", netip.MustParseAddrPort(other.Addr().String())); found {
		t.Error("a bind would wait for a socket that is in use")
	}
}

// A unix socket is inherited only if its path leads to it, by whatever spelling.
func TestUnixSocketByItsFile(t *testing.T) {
	for name, c := range map[string]struct {
		change    func(t *testing.T, path string) (asked string)
		inherited bool
	}{
		"untouched": {func(_ *testing.T, path string) string { return path }, true},
		"relative":  {func(t *testing.T, path string) string { t.Chdir(filepath.Dir(path)); return "s\xfc" }, true},
		"removed":   {func(_ *testing.T, path string) string { os.Remove(path); return path }, false},
		"replaced by a dead one": {func(t *testing.T, path string) string {
			os.Remove(path)
			dead, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
			if err != nil {
				t.Fatal(err)
			}
			dead.SetUnlinkOnClose(false)
			dead.Close()
			return path
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s, path := newWith(t, nil), filepath.Join(shortDir(t), "s\xfc")
			before, err := net.Listen("unix", path)
			if err != nil {
				t.Fatal(err)
			}
			k := key{kindListener, "unix", path}
			receive(t, s, before, key{k.Kind, k.Network, string([]rune(path))}).File = socketFileOf(k).id()
			l, err := s.Listen(t.Context(), "unix", c.change(t, path))
			if err != nil {
				t.Fatal(err)
			}
			if inherited := len(s.inherited) == 0; inherited != c.inherited {
				t.Errorf("inherited: %v", inherited)
			}
			go echo(l)
			wantEcho(t, path)
			if l.Close(); exists(path) {
				t.Error("the file outlives the listener")
			}
		})
	}
}

// Listen removes only a stale socket file, and Close only its own.
func TestSocketFilesOfOthers(t *testing.T) {
	s, path := newWith(t, nil), filepath.Join(shortDir(t), "socket")
	first, err := s.Listen(t.Context(), "unix", path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Listen(t.Context(), "unix", path); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("over a live socket: %v", err)
	}
	if err := errors.Join(os.Remove(path), os.WriteFile(path, nil, 0o600), first.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Listen(t.Context(), "unix", path); !errors.Is(err, syscall.EADDRINUSE) || !exists(path) {
		t.Errorf("over a regular file: %v", err)
	}
}

// A successor that has removed the socket file and failed leaves the server reachable.
func TestHandOverRestoresFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(shortDir(t), "socket")
	p := run(t, quick(serverConfig{Raw: true, Network: "unix", Addr: path}), nil)
	bad := script(t, "rm "+path+"; "+badVariable+`=closes exec "$SELF"`)
	if h := p.command("handover " + bad); !strings.Contains(h.Err, "exited with status 3") {
		t.Fatal(h.Err)
	}
	wantEcho(t, path)
	if left, _ := os.ReadDir(filepath.Dir(path)); len(left) != 1 {
		t.Errorf("left over: %v", left)
	}
}

// shortDir returns a temporary directory whose path is short enough for a Unix socket address.
func shortDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func wantEcho(t *testing.T, path string) {
	t.Helper()
	c, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	io.WriteString(c, "hi")
	if _, err := io.ReadFull(c, make([]byte, 2)); err != nil {
		t.Error(err)
	}
}
