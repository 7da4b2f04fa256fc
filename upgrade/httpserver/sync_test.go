package httpserver

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/cluster"
)

// behind is a membership whose Sync blocks until the channel there is closed.
type behind struct {
	cluster.Membership
	asked func()
	there chan struct{}
}

func (b behind) Sync(ctx context.Context) error {
	b.asked()
	select {
	case <-b.there:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// A member opens its port immediately, but accepts clients only once it is up to date.
func TestClientsWaitForSync(t *testing.T) {
	s := config(t)
	s.SyncTimeout = time.Hour
	events := make(chan string, 2)
	tell := func(event string) {
		select {
		case events <- event:
		default: // it is asked again while it serves
		}
	}
	there := make(chan struct{})
	s.Upgrade.Cluster = behind{cluster.Single("hello", ""), func() { tell("is asked") }, there}
	s.Serving = func() error { tell("serves"); return nil }
	host, _ := begin(t, s, &http.Server{Handler: appHandler})
	if event := <-events; event != "is asked" {
		t.Errorf("first it %s", event)
	}
	conn, err := net.Dial("tcp", host)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "GET /x HTTP/1.0\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	close(there)
	if answer, err := io.ReadAll(conn); err != nil || !strings.HasSuffix(string(answer), "host: /x") {
		t.Errorf("%q, %v", answer, err)
	}
}

// A member that cannot catch up serves anyway, and logs a warning.
func TestServesWithoutSync(t *testing.T) {
	for name, c := range map[string]struct {
		limit time.Duration
		warns bool
	}{
		"after a limit":     {time.Millisecond, true},
		"without any delay": {-1, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := config(t)
			var log bytes.Buffer
			s.Upgrade.Logger = hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
			s.SyncTimeout = c.limit
			s.Upgrade.Cluster = behind{cluster.Single("hello", ""), func() {}, nil}
			serves := make(chan struct{})
			s.Serving = func() error { close(serves); return nil }
			_, stop := begin(t, s, &http.Server{Handler: appHandler})
			<-serves
			if err := stop(); err != nil {
				t.Errorf("Serve returned %v", err)
			}
			if got := strings.Contains(log.String(), "may be behind the other members"); got != c.warns {
				t.Errorf("it said that it may be behind: %v, want %v\n%s", got, c.warns, log.String())
			}
		})
	}
}
