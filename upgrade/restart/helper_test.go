//go:build unix

package restart

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

// The test binary doubles as the server under test. Started with roleVariable, it reads commands from standard input,
// and answers each with a line of JSON.

const roleVariable = "RESTART_TEST_SERVER"

// badVariable selects a way for the server to fail.
const badVariable = "RESTART_TEST_BAD"

var rounds = flag.Int("restart.rounds", 3, "restarts per load test")

func TestMain(m *testing.M) {
	if v := os.Getenv(roleVariable); v != "" {
		serve(v)
		return
	}
	if os.Getenv(unitVariable) != "" {
		if err := serveUnit(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	proctest.Guard()
	flag.Parse()
	proctest.Overlap(4)
	os.Exit(m.Run())
}

// serverConfig is the value of roleVariable.
type serverConfig struct {
	LameDuck, DrainBound, Quiet time.Duration
	Cut, KeepChildren           bool
	Network                     string // tcp
	Addr                        string // by default, any port on a loopback address of its own
	Raw                         bool   // no http.Server: echo each connection
	OwnStop                     bool   // with Raw: attach a stop function that closes the listener and reports that
	TLS                         bool
	H2C                         bool
	UDP                         string
	File                        string        // passed on by this name
	Init                        time.Duration // start-up time
	Late                        bool          // handle SIGHUP only after the command "notify"
	NoGOAWAY                    bool          // act as if net/http did not turn Connection: close into GOAWAY
	NoSocket                    bool          // serve without any socket of ours
	Silent                      bool          // call Ready only on command
	WhenReady                   bool          // sets AcceptWhenReady
	Peers                       string        // the address of an echo server on ListenPeers

	// Settings for a hand-over.
	Until                        Until
	ReadyTimeout, ConfirmTimeout time.Duration
	Linger                       time.Duration
	Store                        string // a file that one process at a time can lock; requests fail without it
}

// hello is the server's first line.
type hello struct {
	PID        int
	Args       []string
	Dir        string
	Env        []string
	Left       []string // the library's variables that are still set after New
	Addr       string
	PeersAddr  string
	UDPAddr    string
	FileOffset int64
	Activated  []Activation
	Last       Report
	Err        string
	Open       string // the result of countConns
	FDs        int
	Goroutines int
	Kids       []string
}

func serve(config string) {
	answer := func(v any) {
		b, err := json.Marshal(v)
		if err != nil {
			panic(err)
		}
		os.Stdout.Write(append(b, '\n'))
	}
	var c serverConfig
	if err := json.Unmarshal([]byte(config), &c); err != nil {
		panic(err)
	}
	env := os.Environ()
	s, err := New(Config{LameDuck: c.LameDuck, DrainBound: c.DrainBound, Quiet: c.Quiet, CutRequests: c.Cut, KeepChildren: c.KeepChildren, AcceptWhenReady: c.WhenReady})
	if err != nil {
		answer(hello{Err: err.Error()})
		os.Exit(1)
	}
	s.mu.Lock()
	parent := s.parent // read it before Ready, after which it may become nil
	s.mu.Unlock()
	h := hello{PID: os.Getpid(), Args: os.Args, Env: env, Last: s.Last(), Activated: s.Activated()}
	for _, v := range []string{startup.SocketsEnv, listenPID, listenFDs, listenNames} {
		if os.Getenv(v) != "" {
			h.Left = append(h.Left, v)
		}
	}
	h.Dir, _ = os.Getwd()
	die := func(err error) {
		answer(hello{Err: err.Error()})
		os.Exit(1)
	}
	time.Sleep(c.Init)

	st := &store{path: c.Store}
	if err := st.open(context.Background()); err != nil {
		die(err)
	}
	srv := newServer(c, st)
	if !c.NoSocket {
		l, err := s.Listen(context.Background(), c.Network, c.Addr)
		if err != nil {
			die(err)
		}
		h.Addr = l.Addr().String()
		if c.Raw {
			go echo(l)
			if c.OwnStop {
				s.AttachStop(func(context.Context) error { fmt.Fprintln(os.Stderr, "stopped:", l.Close()); return nil })
			}
		} else {
			if err := s.Attach(srv); err != nil {
				die(err)
			}
			go func() {
				if c.TLS {
					err = srv.ServeTLS(l, "", "")
				} else {
					err = srv.Serve(l)
				}
				die(fmt.Errorf("serve ended: %w", err))
			}()
		}
	}
	if c.Peers != "" {
		l, err := s.ListenPeers(context.Background(), c.Network, c.Peers)
		if err != nil {
			die(err)
		}
		h.PeersAddr = l.Addr().String()
		go echo(l)
	}
	if c.UDP != "" {
		p, err := s.ListenPacket(context.Background(), "udp", c.UDP)
		if err != nil {
			die(err)
		}
		h.UDPAddr = p.LocalAddr().String()
		go func() {
			b := make([]byte, 1500)
			for {
				n, from, err := p.ReadFrom(b)
				if err != nil {
					die(err)
				}
				p.WriteTo(b[:n], from)
			}
		}()
	}
	if c.File != "" {
		f, err := s.File("state", func() (*os.File, error) { return os.OpenFile(c.File, os.O_RDWR, 0) })
		if err != nil {
			die(err)
		}
		h.FileOffset, _ = f.Seek(1, io.SeekCurrent)
	}
	if !c.Late {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	switch os.Getenv(badVariable) {
	case "dies": // while it has clients
		s.Ready()
		time.Sleep(20 * time.Millisecond)
		os.Exit(3)
	case "leaves": // when no request is in flight
		s.Ready()
		time.Sleep(20 * time.Millisecond)
		if _, err := s.Drain(context.Background()); err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
		os.Exit(3)
	case "closes": // its sockets, as a server does that cannot start
		os.Unsetenv(badVariable)
		s.held[0].conn.(io.Closer).Close()
		os.Exit(3)
	}
	if !c.Silent {
		if err := s.Ready(); err != nil {
			die(err)
		}
		h.Last = s.Last()
	}
	answer(h)
	runCommands(s, parent, c, st, answer)
}

// runCommands executes commands from standard input. The test must await each answer before it sends the next command,
// because buffered input is lost in a restart.
func runCommands(s *Sockets, parent *parentProcess, c serverConfig, st *store, answer func(any)) {
	var undo func()
	self, _ := os.Executable()
	if p := os.Getenv("RESTART_TEST_SELF"); p != "" {
		self = p
	}
	in := bufio.NewScanner(os.Stdin)
	for in.Scan() {
		verb, arg, _ := strings.Cut(in.Text(), " ")
		if in.Text() == "exec or end" {
			verb = in.Text()
		}
		var err error
		switch verb {
		case "restart": // with this binary, or the one that arg names
			if arg == "" {
				arg = self
			}
			var u func()
			if u, err = s.Drain(context.Background()); err == nil {
				err = s.Exec().Restart(context.Background(), arg)
				u()
			}
		case "handover":
			if arg == "" {
				arg = self
			}
			ctx, cancel := context.WithCancel(context.Background())
			if name, ok := strings.CutPrefix(arg, "until "); ok { // until that file is removed
				name, arg, _ = strings.Cut(name, " ")
				arg = cmp.Or(arg, self)
				go func() {
					for exists(name) {
						time.Sleep(time.Millisecond)
					}
					cancel()
				}()
			}
			err = s.HandOver(st.handOver(c)).Restart(ctx, arg)
			cancel()
		case "close": // the listener
			s.held[0].gate.Close()
		case "patience": // set the time limit for later successors
			c.ReadyTimeout, err = time.ParseDuration(arg)
		case "lose": // make it impossible to reacquire the store
			st.lost.Store(true)
		case "confirm":
			s.Confirm()
		case "letgo": // wait until the old process can no longer take over
			for s.checkNoStandby() != nil {
				time.Sleep(time.Millisecond)
			}
		case "elder": // wait until the old process has exited
			for parent != nil && parent.link.SetWriteDeadline(time.Time{}) == nil { // until the link is closed
				time.Sleep(time.Millisecond)
			}
		case "fds":
			fds, _ := os.ReadDir("/proc/self/fd")
			kids, _ := filepath.Glob("/proc/self/task/*/children")
			h := hello{FDs: len(fds), Goroutines: runtime.NumGoroutine()}
			for _, k := range kids {
				b, _ := os.ReadFile(k)
				h.Kids = append(h.Kids, strings.Fields(string(b))...) // zombies too
			}
			answer(h)
			continue
		case "look":
			idle, cut, _ := s.countConns()
			answer(hello{Open: fmt.Sprintf("cut %d idle %d", cut, idle)})
			continue
		case "exec": // without a drain
			err = s.Exec().Restart(context.Background(), self)
		case "exec or end": // like an application that shuts down on a signal
			ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
			_ = s.Exec().Restart(ctx, self) // returns only after such a signal
			<-ctx.Done()
			cancel()
			os.Exit(0)
		case "become": // by the Method that arg names, without a drain
			m := s.HandOver(st.handOver(c))
			if arg == "exit" {
				m = Exit(ExitConfig{Code: 7, Trust: true, Sockets: s})
			}
			err = m.Become(context.Background(), self)
		case "check":
			err = s.Exec().Check(context.Background(), arg)
		case "drain":
			undo, err = s.Drain(context.Background())
		case "undo":
			undo()
		case "chdir":
			err = os.Chdir(arg)
		case "setenv":
			name, value, _ := strings.Cut(arg, "=")
			err = os.Setenv(name, value)
		case "unsetenv":
			err = os.Unsetenv(arg)
		case "args":
			os.Args = []string{"overwritten"}
		case "ready":
			err = s.Ready()
		case "notify":
			signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
		case "child":
			err = exec.Command("sleep", arg).Start()
		case "fork": // keep forking children that report whether they hold a socket
			go forkForever()
		case "exit":
			err = Exit(ExitConfig{Code: 7, Trust: true}).Restart(context.Background(), self)
		case "command":
			var m Method
			if m, err = Command(arg); err == nil {
				err = m.Restart(context.Background(), self)
			}
		case "quit":
			os.Exit(0)
		}
		text := ""
		if err != nil {
			text = err.Error()
		}
		dir, _ := os.Getwd()
		answer(hello{PID: os.Getpid(), Err: text, Last: s.Last(), Dir: dir})
	}
	if err := in.Err(); err != nil {
		fmt.Fprintln(os.Stderr, "read commands:", err)
		os.Exit(1)
	}
	os.Exit(0) // the test has exited
}
