//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"flag"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/linktest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// made is the directory of the binaries, their archives and the key.
var made string

func TestMain(m *testing.M) {
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(6)
	var err error
	if made, err = os.MkdirTemp("", "habits-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(made)
	m.Run()
}

// build creates version 1.0.0, a good release 1.1.0 and a bad release 1.2.0. The bad one crashes, and the watchdog
// rolls it back. In the proof tier it is never ready instead, and rolls itself back.
var build = sync.OnceValues(func() (*linktest.Binary, error) {
	binary, err := linktest.Link(".", nil, "main.version", "main.flaw")
	if err != nil {
		return nil, err
	}
	if err := binary.Write(filepath.Join(made, "app"), map[string]string{"main.version": "1.0.0"}); err != nil {
		return nil, err
	}
	flaw := map[bool]string{false: "crashes", true: "never ready"}[tiertest.Selected() == tiertest.Proof]
	_, err = binary.Releases(made, "app",
		map[string]string{"main.version": "1.1.0"}, map[string]string{"main.version": "1.2.0", "main.flaw": flaw})
	return binary, err
})

// An app is one installed server. A habit may change its fields before it is started.
type app struct {
	*servertest.Server
	name   string   // file name of the binary
	home   string   // where it is started; Dir if ""
	script string   // shell script that starts the server as "$@"
	env    []string // environment of the server only, besides HABIT, ADDR and SECRET

	handOver bool // it restarts by hand-over

	scheme, network string // how its clients reach Addr
}

func newApp(t *testing.T) *app {
	s := &app{Server: servertest.New(t), name: "app", script: `exec "$@"`, scheme: "http", network: "tcp"}
	s.Tool = filepath.Join(made, "app")
	return s
}

func (s *app) write(name, text string) { s.WriteFile(name, []byte(text), 0o644) }

// install puts version 1.0.0 and the key into Dir.
func (s *app) install() {
	binary, err := build()
	s.Must(err)
	key, err := os.ReadFile(filepath.Join(made, "release.pub"))
	s.Must(err)
	s.write("release.pub", string(key))
	s.Must(binary.Write(s.Path(s.name), map[string]string{"main.version": "1.0.0"}))
}

// start starts the server from a shell, without a supervisor.
func (s *app) start(habit string) {
	cmd := s.Command("sh", "-c", "umask 027; "+s.script, "sh", s.Path(s.name), "--password=b\xfcro")
	if s.home != "" {
		cmd.Dir = s.home
	}
	cmd.Env = slices.Concat(cmd.Env, s.env, []string{"HABIT=" + habit, "ADDR=" + s.Addr, "SECRET=b\xfcro"})
	if tiertest.Runs(s, tiertest.Proof) {
		cmd.Env = append(cmd.Env, "CONFIRM=3s")
	}
	if s.handOver {
		cmd.Env = append(cmd.Env, "HAND_OVER=yes")
	}
	s.Start(cmd)
	s.awaitAnswer()
}

func (s *app) awaitAnswer() {
	s.Helper()
	s.Await("the server answers", func() bool { _, err := s.get(s.Addr, "/"); return err == nil })
}

func (s *app) get(addr, path string) (a answer, err error) {
	client := http.Client{Timeout: s.Timeout, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, s.network, addr)
		},
	}}
	res, err := client.Get(s.scheme + "://app" + path)
	if err != nil {
		return a, err
	}
	defer res.Body.Close()
	return a, json.NewDecoder(res.Body).Decode(&a)
}

// upgrade runs a command of the operator, and returns what it has written.
func (s *app) upgrade(code int, args ...string) string {
	s.Helper()
	cmd := s.Upgrade(args...)
	cmd.Dir, cmd.Env = made, append(cmd.Env, "APP_DIR="+s.Path("app-upgrades"))
	return s.Expect(cmd)(code)
}
