package upgrade

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap/swaptest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/watchdog"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/staging"
	"github.com/leaderlast/leaderlast/upgrade/internal/run/turn"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/decide"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// watchedKey is the variable that makes this binary a server with a watchdog. Its value names the scenario.
const watchedKey = "LEADERLAST_TEST_WATCHED"

// listenKey is the variable for the address at which that server responds with its version.
const listenKey = "KVD_TEST_LISTEN"

func TestMain(m *testing.M) {
	if how := os.Getenv(watchedKey); how == "inherits" {
		inheritance()
	} else if how != "" {
		if how == "watcher dies" && os.Getenv(watchdog.WatchEnv) != "" {
			syscall.Kill(os.Getpid(), syscall.SIGKILL)
		}
		ProbeWith(Identity{Product: "kvd"}, replacerOf(how))
		(&watchedServer{how: how}).main()
	}
	flag.Parse()
	proctest.Overlap(6)
	os.Exit(m.Run())
}

// replacerOf returns the custom Replacer of a scenario, or nil. With one, the watchdog gets as far as main.
func replacerOf(how string) func(Program) Replacer {
	if how != "watcher dies" && how != "exits, with a Replacer" {
		return nil
	}
	return func(p Program) Replacer { return announcingReplacer{&Executable{Program: p}} }
}

// An announcingReplacer prints a line when it restores the previous binary.
type announcingReplacer struct{ *Executable }

func (r announcingReplacer) Restore(ctx context.Context) error {
	fmt.Println("the Replacer restores")
	return r.Executable.Restore(ctx)
}

// A watchedServer is one process of a test server. It logs its actions to standard output, and exits when standard
// input closes.
type watchedServer struct {
	how     string
	version string // the last two bytes of the binary
	sockets *restart.Sockets
	*Started
	listener net.Listener
}

func (s *watchedServer) say(format string, args ...any) {
	fmt.Printf("%s %d: %s\n", s.version, os.Getpid(), fmt.Sprintf(format, args...))
}

func (s *watchedServer) must(err error) {
	if err != nil {
		s.say("error: %v", err)
		os.Exit(1)
	}
}

// inheritance prints any state of the library that this child has inherited.
func inheritance() {
	for _, kv := range os.Environ() {
		name, _, _ := strings.Cut(kv, "=")
		ofTests := name == watchedKey || name == "LEADERLAST_NOSKIP" || name == "LEADERLAST_TIER"
		if strings.HasPrefix(name, "LEADERLAST_") && !ofTests {
			fmt.Print(name, " ")
		}
	}
	fds, _ := os.ReadDir("/proc/self/fd")
	for _, fd := range fds {
		if to, err := os.Readlink("/proc/self/fd/" + fd.Name()); err == nil && strings.HasPrefix(to, "socket:") {
			fmt.Print(to, " ")
		}
	}
	os.Exit(0)
}

// leavesNothing starts a child, as any server may, and reports anything that has leaked into it.
func (s *watchedServer) leavesNothing() {
	cmd := exec.Command("/proc/self/exe")
	cmd.Env = append(os.Environ(), watchedKey+"=inherits")
	out, err := cmd.Output()
	s.must(err)
	if len(out) > 0 {
		s.say("a child has %s", out)
	}
}

// wait returns when the test closes standard input.
func (s *watchedServer) wait() { io.Copy(io.Discard, os.Stdin) }

// readVersion reads only the end of the binary, because the watchdog's deadline is already running.
func (s *watchedServer) readVersion() {
	f, err := os.Open("/proc/self/exe")
	s.must(err)
	defer f.Close()
	_, err = f.Seek(-2, io.SeekEnd)
	s.must(err)
	b, err := io.ReadAll(f)
	s.must(err)
	s.version = string(b)
}

func (s *watchedServer) main() {
	s.readVersion()
	if s.version == "v2" {
		s.beforeBoot()
	}
	// A client that stalls between connecting and asking for longer than Quiet counts as idle, and loses its request.
	sockets, err := restart.New(restart.Config{AcceptWhenReady: true, LameDuck: -1, Quiet: 10 * time.Second})
	s.must(err)
	s.sockets = sockets
	s.Started, err = Boot(Identity{Product: "kvd", Version: s.version})
	s.must(err)
	if s.version == "v2" && s.how == "never healthy" {
		s.guard.Trial.Runs() // from here on, the guard waits for the first contact with the record
	}
	s.leavesNothing()
	s.listen()
	if s.version != "v2" {
		s.must(s.sockets.Ready())
	}
	switch {
	case s.version == "v2":
		s.next()
	case s.PutBackFrom != "":
		s.guard.Runs() // as Run would, which ends the watchdog of the rollback
		s.say("put back from %s, which %s; %v", s.PutBackFrom, s.PutBackWhy, os.Args[1:])
	case s.guard.Journal.Now().Phase != journal.PhaseNone:
		s.say("started again")
	default:
		s.leave()
	}
	s.wait()
	os.Exit(0)
}

// listen responds to clients once the server is ready.
func (s *watchedServer) listen() {
	l, err := s.sockets.Listen(context.Background(), "tcp", os.Getenv(listenKey))
	s.must(err)
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, s.version) })}
	s.must(s.sockets.Attach(srv))
	s.listener = l
	go srv.Serve(l)
}

func (s *watchedServer) beforeBoot() {
	switch s.how {
	case "exits", "exits, and clients left slowly", "exits, with a Replacer":
		os.Exit(3)
	case "hangs before Boot":
		s.say("hangs")
		signal.Ignore(syscall.SIGTERM)
		s.wait()
		select {}
	case "closes before Boot":
		for fd := range 100 {
			if on, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN); err == nil && on != 0 {
				unix.Close(fd)
			}
		}
		s.say("closed")
		s.wait()
	case "is asked to stop":
		s.say("serves")
		s.wait()
		time.Sleep(time.Minute) // the signal is on its way
	}
}

// next plays the new binary on trial.
func (s *watchedServer) next() {
	k := s.guard.Watchdog.Get()
	unwatched := func() {
		<-k.Ended
		kids, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", os.Getpid(), os.Getpid()))
		s.say("unwatched, children %q", strings.TrimSpace(string(kids)))
	}
	switch s.how {
	case "exits later":
		os.Exit(3)
	case "is killed":
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
	case "stops":
		s.say("stops") // only the watchdog can detect this
		syscall.Kill(os.Getpid(), syscall.SIGSTOP)
	case "never healthy":
		go func() {
			for range time.Tick(10 * time.Millisecond) {
				s.guard.Trial.Judged(time.Now(), journal.CauseOther.Failure("has no licence"))
				s.guard.Trial.Reached(time.Now())
			}
		}()
	case "confirmed":
		s.confirm()
		unwatched()
	case "watcher is killed":
		syscall.Kill(k.PID, syscall.SIGKILL)
		unwatched()
		s.confirm()
		s.say("goes on")
	case "closes":
		s.must(s.listener.Close())
		s.say("closed")
	case "serves":
		s.must(s.sockets.Ready())
		s.say("serves")
	case "ends when asked":
		c := make(chan os.Signal, 1)
		signal.Notify(c, syscall.SIGTERM)
		s.say("serves")
		<-c
		s.AskedToEnd()
		os.Exit(1)
	case "closes the way":
		if s.guard.Journal.Now().NoWayBack {
			s.say("again, stuck %q", s.Stuck)
			return
		}
		s.must(s.NoWayBack(context.Background()))
		os.Exit(3)
	case "dies in its rollback":
		// Record the start of a rollback, but do not perform it.
		s.guard.Watchdog.Say(guard.MsgRollingBack)
		s.must(s.guard.Journal.Seal(func(j *journal.Journal) { j.Phase, j.Why = journal.PhaseReturning, "was never healthy" }))
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
}

func (s *watchedServer) config(method restart.Method) Config {
	return Config{
		Started: s.Started, Archives: &archivetest.Memory{}, Cluster: cluster.Single("m1", "http://127.0.0.1"),
		Tracking: trackingtest.NewMemory(), AllowUnsigned: true, Logger: hclog.New(&hclog.LoggerOptions{Output: os.Stderr}),
		MinHealthy: 100 * time.Millisecond, ConfirmTimeout: time.Minute,
		Restart: method, Watch: WatchAlways, Replacer: &Executable{Program: s.Program},
	}
}

// confirm ends the trial, as the acceptance of a new binary without an observation does.
func (s *watchedServer) confirm() {
	s.must(s.guard.Journal.Edit(func(j *journal.Journal) { j.Analysis = journal.Analysis{} }))
	parts := turn.Parts{Started: s.guard, Log: hclog.NewNullLogger(), Staging: new(staging.Stager)}
	s.must(turn.NewTrial(parts, turn.TrialConfig{}).End(context.Background(), &decide.View{}, true))
}

// leave plays the old binary in its turn.
func (s *watchedServer) leave() {
	ctx := context.Background()
	s.say("listens")
	undo, err := s.sockets.Drain(ctx)
	s.must(err)
	defer undo()
	dir := s.Program.Dir()
	method := s.sockets.Exec()
	if s.how == "old is killed" {
		method.Restart = func(context.Context, string) error { return syscall.Kill(os.Getpid(), syscall.SIGKILL) }
	}
	if s.how == "never healthy" { // the watchdog allows a minute to reach Boot
		become := method.Restart
		method.Restart = func(ctx context.Context, path string) error {
			s.must(s.guard.Journal.Edit(func(j *journal.Journal) {
				soon := *j.Guard
				soon.Confirm = 3 * time.Second
				j.Guard = &soon
			}))
			return become(ctx, path)
		}
	}
	c := s.config(method)
	switch s.how {
	case "stops", "never healthy":
		c.ConfirmTimeout = 10 * time.Second
	case "hangs before Boot":
		c.ConfirmTimeout = 500 * time.Millisecond
	case "exits, and clients left slowly":
		c.ConfirmTimeout, c.StopTimeout = 3*time.Second, 100*time.Millisecond
		c.Drain = func(context.Context) (func(), error) {
			time.Sleep(9 * time.Second) // longer than both timeouts plus the watchdog's five-second margin
			return nil, nil
		}
	}
	o, err := New(c)
	s.must(err)
	next, err := os.ReadFile(filepath.Join(dir, "next"))
	s.must(err)
	old, err := s.Program.Digest(ctx)
	s.must(err)
	r := swaptest.Release{"kvd": string(next)}
	s.must(s.guard.Journal.Edit(func(j *journal.Journal) {
		j.Phase, j.Run, j.Attempt, j.Old, j.New, j.OldVersion, j.NewVersion = journal.PhaseClaimed, "R", 1, old, archive.DigestOf(next), "v1", "v2"
		j.NoteObserver("v1", nil)
		j.Guard = &journal.Guard{Limit: 3, Lasts: time.Minute, Confirm: c.ConfirmTimeout, MinHealthy: c.MinHealthy}
	}))
	_, err = (&swap.Executable{Program: s.guard.Program}).PrepareFiles(ctx, r.Files(), r.Open)
	s.must(err)
	_, err = o.binaries.NoteDisplaced(ctx, archive.DigestOf(next))
	s.must(err)
	before, _ := os.ReadDir("/proc/self/fd")
	permitted := decide.View{Self: "m1", Run: runstate.Run{ID: "R",
		Turns: []tracking.Turn{{Member: "m1", Digest: string(archive.DigestOf(next)), Answer: "nonce"}}}}
	permitted.Local.Nonce = "nonce"
	s.must(o.turn.Restart(ctx, permitted))
	s.must(o.binaries.Discard(ctx))
	after, _ := os.ReadDir("/proc/self/fd")
	if len(after) > len(before)+1 { // one belongs to the network poller
		s.say("%d descriptors, %d before", len(after), len(before))
	}
	kids, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", os.Getpid(), os.Getpid()))
	s.say("stays: %s; watched %v, children %q", s.guard.Journal.Now().Trouble, s.guard.Watchdog.Get() != nil, strings.TrimSpace(string(kids)))
}
