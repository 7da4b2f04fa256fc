package main

import (
	"bytes"
	"errors"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

// loopback returns an address that no other test has.
func loopback(t *testing.T) net.IP { return proctest.Listen(t).Addr().(*net.TCPAddr).IP }

// serving serves files in this process. ended is closed when serve has returned.
func serving(t *testing.T, files map[string]string) (s *server, addr *net.UDPAddr, ended <-chan struct{}) {
	t.Helper()
	dir := t.TempDir()
	hosttest.WriteFile(t, dir, "secret", "outside the root")
	for name, text := range files {
		hosttest.WriteFile(t, dir, filepath.Join("root", name), text)
	}
	root, err := os.OpenRoot(filepath.Join(dir, "root"))
	if err != nil {
		t.Fatal(err)
	}
	requests, err := net.ListenUDP("udp", &net.UDPAddr{IP: loopback(t)})
	if err != nil {
		t.Fatal(err)
	}
	s, returned := &server{requests: requests, root: root}, make(chan struct{})
	s.report = func(string) func(error) { return func(error) {} }
	go func() { s.serve(); close(returned) }()
	t.Cleanup(func() { requests.Close(); <-returned; root.Close() })
	return s, requests.LocalAddr().(*net.UDPAddr), returned
}

func TestFiles(t *testing.T) {
	full, lines := strings.Repeat("x", 2*blockSize), strings.Repeat("a\nb\r", blockSize)
	_, addr, _ := serving(t, map[string]string{"empty": "", "dir/full": full, "lines": lines})
	for _, c := range []struct{ name, mode, want, refusal string }{
		{"empty", "octet", "", ""},
		{"/dir/full", "OCTET", full, ""},
		{"lines", "octet", lines, ""},
		{"lines", "netascii", strings.Repeat("a\r\nb\r\x00", blockSize), ""},
		{"lines", "octet\x00blksize\x001024", lines, ""},
		{"lines", "mail", "", "error 4"},
		{"absent", "octet", "", "error 1"},
		{"dir", "octet", "", "error 2"},
		{"../secret", "octet", "", "error 2"},
	} {
		got, err := fetch(t.Context(), addr, c.name, c.mode, 0)
		if string(got) != c.want || (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s as %q: %d bytes, %v; want %d bytes, %s", c.name, c.mode, len(got), err, len(c.want), c.refusal)
		}
	}
}

// A peer is a client that sends and expects single datagrams.
type peer struct {
	*testing.T
	conn *net.UDPConn
}

func newPeer(t *testing.T, server *net.UDPAddr) peer {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: server.IP})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(patience))
	return peer{t, conn}
}

func (p peer) send(to net.Addr, datagram string) {
	p.Helper()
	if _, err := p.conn.WriteTo([]byte(datagram), to); err != nil {
		p.Fatal(err)
	}
}

func (p peer) expect(op, number uint16) (from net.Addr) {
	p.Helper()
	buf := make([]byte, 4+blockSize)
	n, from, err := p.conn.ReadFrom(buf)
	if err != nil || !bytes.HasPrefix(buf[:n], packet(op, number, nil)) {
		p.Fatalf("got % x, %v; want opcode %d, number %d", buf[:min(n, 4)], err, op, number)
	}
	return from
}

// A datagram that is not a request is ignored, and a write request is refused.
func TestReadOnly(t *testing.T) {
	_, addr, _ := serving(t, map[string]string{"file": ""})
	p := newPeer(t, addr)
	for _, datagram := range []string{"", "\x00", "\x00\x05\x00\x01lost\x00", "\x00\x02file\x00octet\x00"} {
		p.send(addr, datagram)
	}
	p.expect(opError, errDenied)
}

// A request that comes twice begins one transfer, and a block that is not acknowledged is sent again.
func TestRepeats(t *testing.T) {
	_, addr, _ := serving(t, map[string]string{"file": "short"})
	p := newPeer(t, addr)
	p.send(addr, "\x00\x01file\x00octet\x00")
	p.send(addr, "\x00\x01file\x00octet\x00")
	first, second := p.expect(opData, 1), p.expect(opData, 1)
	if first.String() != second.String() {
		t.Errorf("transfers from %v and %v", first, second)
	}
	p.send(first, "\x00\x04\x00\x01")
}

// After stop a transfer goes on to its end, and a new request stays in the socket.
func TestStop(t *testing.T) {
	s, addr, ended := serving(t, map[string]string{"file": strings.Repeat("x", blockSize)})
	p := newPeer(t, addr)
	p.send(addr, "\x00\x01file\x00octet\x00")
	transfer := p.expect(opData, 1)
	if err := s.stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	p.expect(opData, 1) // again, a second later
	select {
	case <-ended:
		t.Fatal("serve has returned during a transfer")
	default:
	}
	p.send(addr, "for the next program")
	p.send(transfer, "\x00\x04\x00\x01")
	p.send(transfer, "\x00\x04\x00\x02")
	<-ended
	buf := make([]byte, 100)
	deadline := s.requests.SetReadDeadline(time.Now().Add(patience))
	if n, _, err := s.requests.ReadFrom(buf); errors.Join(deadline, err) != nil || string(buf[:n]) != "for the next program" {
		t.Errorf("the socket has %q: %v", buf[:n], errors.Join(deadline, err))
	}
}

// Canary analysis gets an error only for the server's own failures.
func TestReports(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc/self/mem, a regular file whose first byte cannot be read")
	}
	idle, addr, _ := serving(t, map[string]string{"file": ""})
	root, err := os.OpenRoot("/proc/self")
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	for name, want := range map[string]error{"absent": nil, "mem": errUnreadable} {
		var results []error
		s := &server{requests: idle.requests, root: root, report: func(string) func(error) {
			return func(err error) { results = append(results, err) }
		}}
		s.answer(newPeer(t, addr).conn.LocalAddr().(*net.UDPAddr), "\x00\x01"+name+"\x00octet\x00")
		if len(results) == 0 || !errors.Is(results[0], want) {
			t.Errorf("%s: reported %v, want %v", name, results, want)
		}
	}
}
