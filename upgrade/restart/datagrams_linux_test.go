package restart

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// The new binary logs only the datagrams that were dropped since the stop began. It logs nothing if the socket was
// passed without an initial count.
func TestDropsAreLogged(t *testing.T) {
	tiertest.Slow(t)
	old, addr := newSockets(t, Config{}), ownAddr(t)
	p, err := old.ListenPacket(t.Context(), "udp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	// flood sends more than fits, and returns how many did not arrive.
	flood := func() (lost int) {
		const sent = 50
		for range sent {
			p.WriteTo([]byte("query"), p.LocalAddr())
		}
		for lost = sent; p.SetReadDeadline(time.Now().Add(300*time.Millisecond)) == nil; lost-- {
			if _, _, err := p.ReadFrom(make([]byte, 10)); err != nil {
				break
			}
		}
		return lost
	}
	p.(*net.UDPConn).SetReadBuffer(1)
	flood()
	old.keepSockets()
	want := fmt.Sprint("datagrams=", flood())

	for _, earlier := range []bool{false, true} {
		var log bytes.Buffer
		next := inheriting(t, p.(*net.UDPConn), key{kindPacket, "udp", addr})
		next.config().Logger = slog.New(slog.NewTextHandler(&log, nil))
		if !earlier {
			next.inherited[0].handoffFile = old.held[0].handoff(next.inherited[0].FD)
		}
		inherited, err := next.ListenPacket(t.Context(), "udp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer inherited.Close()
		if next.Ready(); earlier && log.Len() > 0 || !earlier && !strings.HasSuffix(log.String(), want+"\n") {
			t.Errorf("from an earlier version: %v; want %s, and the log has: %s", earlier, want, &log)
		}
	}
}
