package upgradecmd

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/termtest"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// A watchedScreen is a screen whose contents a goroutine can wait for.
type watchedScreen struct {
	*termtest.Screen
	mu      sync.Mutex
	changed chan struct{}
}

func (s *watchedScreen) Write(p []byte) (int, error) {
	n, err := s.Screen.Write(p)
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.changed)
	s.changed = make(chan struct{})
	return n, err
}

func (s *watchedScreen) until(t *testing.T, what string, ok func(text string) bool) {
	t.Helper()
	late := time.After(30 * time.Second)
	for {
		s.mu.Lock()
		changed := s.changed
		s.mu.Unlock()
		if ok(s.Text()) {
			return
		}
		select {
		case <-changed:
		case <-late:
			t.Fatalf("%s: the screen shows\n%s", what, s.Text())
		}
	}
}

func has(parts ...string) func(string) bool {
	return func(text string) bool {
		for _, p := range parts {
			if !strings.Contains(text, p) {
				return false
			}
		}
		return true
	}
}

// On a real terminal and over real connections: a run is watched, the window is
// made narrower and wider, the server goes away and comes back at the same
// address, and the screen holds in the end what it should, each line once.
func TestTerminal(t *testing.T) {
	master, slave := termtest.Open(t, 80, 24)
	shown := &watchedScreen{Screen: termtest.NewScreen(t, 80, 24), changed: make(chan struct{})}
	var reading sync.WaitGroup
	reading.Go(func() { _, _ = io.Copy(shown, &terminalOutput{master}) })

	working := loadScript(t, "cluster-working")
	// Times in the future keep the live line constant. Otherwise a frame for the old width could arrive after a resize,
	// and the turn of m3 would count as overdue within seconds.
	working.Begin.Run["started_at"], working.Begin.Members["m3"]["since"] = "@30m", "@30m"
	for _, m := range working.Begin.Members {
		delete(m, "url") // the watch would dial it while the server is down
	}
	fake := newFakeServer(t, working)
	t.Cleanup(fake.stop)
	listener := proctest.Listen(t) // reserves the address while the server is down
	address := listener.Addr().String()
	server := serve(fake, listener)

	root := &cobra.Command{Use: "provd"}
	m := term.ThisMachine()
	m.Getenv = func(name string) string {
		return map[string]string{"TERM": "xterm", "NO_COLOR": "1"}[name]
	}
	m.Loc = time.UTC
	root.AddCommand(New(Config{machine: &m}))
	root.SetArgs([]string{"upgrade", "status", "--watch", "--endpoint", "http://" + address})
	root.SetOut(slave)
	root.SetErr(slave)
	root.SetIn(slave)
	code := make(chan int, 1)
	go func() { code <- Execute(context.Background(), root) }()

	shown.until(t, "start", has("m2  done", "1 of 3 done", "rejoining"))

	for _, w := range []uint16{30, 100, 80} {
		shown.Resize(int(w), 24)
		termtest.SetSize(t, master, w, 24)
		// The live line is drawn anew, whole where it fits.
		shown.until(t, "resize", func(text string) bool {
			return strings.Count(text, "1 of 3 done") == 1 && strings.Contains(text, "...") == (w < 60)
		})
	}

	server.Close()
	shown.until(t, "connection lost", has("connection lost", "without a response"))
	fake.apply(change{Lines: []map[string]any{{"type": "member.note", "member": "m3", "text": "while you were away"}}})
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	server = serve(fake, listener)
	defer server.Close()
	shown.until(t, "connection back", has("again through ", "1 missed line follows", "while you were away", "1 of 3 done"))
	fake.apply(change{Status: map[string]any{"status": "finished"}, Members: upgradedAll(),
		Run: map[string]any{"finished_at": "@0s", "result": "finished"}})

	if got := <-code; got != CodeOK {
		t.Errorf("exit code %d", got)
	}
	shown.until(t, "end", has("finished: provd 4.12.0 on m1 m2 m3", "kept on m2 m3."))
	text := shown.Text()
	for _, once := range []string{"m2  done", "again through", "while you were away", "finished: "} {
		if strings.Count(text, once) != 1 {
			t.Errorf("%q is not there once:\n%s", once, text)
		}
	}
	for _, never := range []string{"1 of 3 done", "without a response"} {
		if strings.Contains(text, never) {
			t.Errorf("%q stayed:\n%s", never, text)
		}
	}
}

// terminalOutput reads what a terminal shows. The line discipline ends lines with
// CR LF, and the screen takes both.
type terminalOutput struct{ f *os.File }

func (o *terminalOutput) Read(p []byte) (int, error) {
	n, err := o.f.Read(p)
	if errors.Is(err, syscall.EIO) { // the other side was closed
		err = io.EOF
	}
	return n, err
}

// serve answers requests from a script over a real connection.
func serve(f *fakeServer, l net.Listener) *http.Server {
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Host = "10.0.0.11:8092"
		resp, err := f.RoundTrip(r)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		defer resp.Body.Close()
		for k, v := range resp.Header {
			w.Header()[k] = v
		}
		w.WriteHeader(resp.StatusCode)
		_, _ = io.Copy(w, resp.Body)
	})}
	go s.Serve(l)
	return s
}

// A password is not echoed, and the echo is restored afterwards, even after an interrupt.
func TestPasswordPrompt(t *testing.T) {
	master, slave := termtest.Open(t, 80, 24)
	shown := &watchedScreen{Screen: termtest.NewScreen(t, 80, 24), changed: make(chan struct{})}
	go func() { _, _ = io.Copy(shown, &terminalOutput{master}) }()
	t.Chdir(t.TempDir())
	echo := func() bool {
		state, err := unix.IoctlGetTermios(int(slave.Fd()), unix.TCGETS)
		if err != nil {
			t.Fatal(err)
		}
		return state.Lflag&unix.ECHO != 0
	}
	signals := make(chan os.Signal, 2)
	m := term.ThisMachine()
	m.Signals = func() (<-chan os.Signal, func()) { return signals, func() {} }
	root := &cobra.Command{Use: "provd"}
	root.AddCommand(New(Config{machine: &m, Connect: func(context.Context, Target) (httpapi.ClientConfig, error) {
		return httpapi.ClientConfig{}, errors.New("no server in this test")
	}}))
	root.SetArgs([]string{"upgrade", "keygen", "--out", "release"})
	root.SetOut(slave)
	root.SetErr(slave)
	root.SetIn(slave)
	code := make(chan int, 1)
	go func() { code <- Execute(context.Background(), root) }()
	shown.until(t, "question", has("Password for the new key:"))
	for late := time.Now().Add(30 * time.Second); echo(); {
		if time.Now().After(late) {
			t.Fatal("what is typed would be shown")
		}
		time.Sleep(time.Millisecond) // there is no event for a terminal's mode
	}
	if _, err := master.WriteString("correct horse\n"); err != nil {
		t.Fatal(err)
	}
	shown.until(t, "second question", has("Repeat the password:"))
	signals <- os.Interrupt
	if got := <-code; got != CodeInterrupt {
		t.Errorf("exit code %d", got)
	}
	if !echo() {
		t.Error("the terminal was left without an echo")
	}
	if _, err := master.WriteString("\n"); err != nil { // ends the read that was abandoned
		t.Fatal(err)
	}
	if text := shown.Text(); strings.Contains(text, "horse") {
		t.Errorf("the password is on the screen:\n%s", text)
	}
	if files, err := os.ReadDir("."); err != nil || len(files) > 0 {
		t.Errorf("left behind: %v, %v", files, err)
	}
}
