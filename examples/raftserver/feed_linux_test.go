package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	types "github.com/leaderlast/leaderlast/upgrade/api"
)

// nginx serves dir/site at address until the test ends, and logs to dir/access.log.
func nginx(t *testing.T, dir, address string) {
	config := fmt.Sprintf(`daemon off; master_process off; pid nginx.pid; events {}
http {
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	log_format short '$status $uri'; access_log access.log short;
	server { listen %s; root site; }
}`, address)
	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(config), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), hosttest.Tool(t, "nginx"), "-p", dir+"/", "-c", "nginx.conf", "-e", "stderr")
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
}

// A line is a proxy that counts the bytes of a server's responses. It drops the connection once at cutAt, and stalls at
// holdAt.
type line struct {
	cutAt, holdAt atomic.Int64
	carried       atomic.Int64
	held, goOn    chan struct{}
}

func (n *line) serve(ctx context.Context, l net.Listener, server string) {
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer client.Close()
			if to, err := net.Dial("tcp", server); err == nil {
				defer to.Close()
				go func() { io.Copy(to, client); to.Close() }()
				n.carry(ctx, client, to)
			}
		}()
	}
}

func (n *line) carry(ctx context.Context, to io.Writer, from io.Reader) {
	passes := func(mark *atomic.Int64, sum int64) bool {
		at := mark.Load()
		return at > 0 && sum >= at && mark.CompareAndSwap(at, 0)
	}
	for piece := make([]byte, 32<<10); ; {
		size, err := from.Read(piece)
		to.Write(piece[:size])
		switch sum := n.carried.Add(int64(size)); {
		case err != nil, size > 4<<10 && passes(&n.cutAt, sum): // a feed is smaller
			return
		case size > 4<<10 && passes(&n.holdAt, sum):
			close(n.held)
			select {
			case <-n.goOn:
			case <-ctx.Done():
			}
		}
	}
}

// A cluster follows a feed behind nginx. The download is interrupted, and the leader changes during it. Afterwards one
// member crashes in the bake time, and all roll back.
func TestFeedBehindNginx(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	hosttest.Tool(t, "nginx")
	t.Parallel()
	addresses, err := show.FreeAddresses(2)
	if err != nil {
		t.Fatal(err)
	}
	g := &group{t: t, size: 3, supervised: true,
		args: []string{"--feed", "http://" + addresses[0], "--feed-interval", "500ms"}}
	f := g.start()
	f.begin(t)
	size := f.publish()
	nginx(t, f.d.Dir, addresses[1])
	l, err := net.Listen("tcp", addresses[0])
	f.must(err)
	defer l.Close()
	n := &line{held: make(chan struct{}), goOn: make(chan struct{})}
	n.cutAt.Store(size / 2)
	n.holdAt.Store(size * 3 / 4)
	go n.serve(t.Context(), l, addresses[1])

	f.must(f.retry(func(ctx context.Context) error {
		_, err := f.client().SetPolicy(ctx, types.FeedPolicy{Mode: types.AutoInstall, MinAge: -1})
		return err
	}))
	select {
	case <-n.held:
	case <-time.After(waitLimit):
		t.Fatalf("%d of %d bytes were fetched\n%s", n.carried.Load(), size, f.story())
	}
	first := f.box(f.statusWhen("the download is on record",
		func(s upgrade.Status) bool { return s.Feed.Download != nil }).Feed.Download.Member)
	first.freeze()
	f.leader(first.id)
	first.thaw()
	close(n.goOn)

	// The recorder looks at the processes when it sees a run end. No member may crash before it has.
	s := f.record.await(t, "the run is over", func(s upgrade.Status) bool { return s.FinalState != nil })
	if s.Status != "finished" || s.Run.To != versionName(1) {
		t.Fatalf("%s\n%s", *s.FinalState, f.story())
	}
	log, err := os.ReadFile(filepath.Join(f.d.Dir, "access.log"))
	f.must(err)
	t.Logf("%d bytes were fetched for an archive of %d", n.carried.Load(), size)
	if got := n.carried.Load(); got < size || got > size*11/10 || !strings.Contains(string(log), "206 /") {
		t.Fatalf("nginx says:\n%s\n%s", log, f.story())
	}

	for range 3 {
		first.crash()
		first.answers()
	}
	f.statusWhen("all are back", func(s upgrade.Status) bool {
		return s.Status == "finished" && s.Run.Kind == "rollback" && s.Feed.Waiting != nil && s.Feed.Waiting.Reason == "TriedBefore"
	})
	f.everybodyRuns(versionName(0))
	f.judge()
}

// publish puts the next version into a new feed in site, and returns the size of its archive.
func (f *fleet) publish() int64 {
	f.next++
	next := f.archive(f.next)
	f.allow(true)
	f.must(os.WriteFile(filepath.Join(f.d.Dir, "next.zip"), next, 0o644))
	key, err := f.key.Text("")
	f.must(err)
	cmd := exec.Command(f.d.Binary, "upgrade", "publish", "next.zip", "--new", "--counter", fmt.Sprint(f.next+1), "--key-env", "KEY",
		"--to", "site")
	cmd.Dir, cmd.Env = f.d.Dir, append(os.Environ(), "KEY="+key)
	if out, err := cmd.CombinedOutput(); err != nil {
		f.t.Fatalf("%v: %s", err, out)
	}
	return int64(len(next))
}

// statusWhen polls the status until it meets a condition. It cannot wait for the record, which does not change with the
// feed.
func (f *fleet) statusWhen(what string, so func(upgrade.Status) bool) (s upgrade.Status) {
	f.t.Helper()
	for limit := time.Now().Add(waitLimit); time.Now().Before(limit); time.Sleep(50 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Second)
		now, err := f.client().Status(ctx)
		if cancel(); err == nil && now.Feed != nil {
			if s = now; so(s) {
				return s
			}
		}
	}
	f.t.Fatalf("not so: %s; the feed: %+v\n%s", what, s.Feed, f.story())
	return s
}
