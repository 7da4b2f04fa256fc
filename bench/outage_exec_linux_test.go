package bench

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/cloudflare/tableflip"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A baselineServer is a key-value server to compare upgrades with. It restarts on a signal, in a way that depends on
// its job:
//   - "outage-exec" calls exec without keeping its listener, so connections are dropped or refused.
//   - "outage-tableflip" hands its listener over to a new process with tableflip.
//   - "outage-beside" does the same with package restart, and is the subject of that comparison.
type baselineServer struct {
	caller
	kit   *kit
	job   string
	dir   string
	ended chan struct{} // closed when the first process has exited
	boot  string        // boot ID in the latest response
}

// plainConfig is the configuration file of a baseline server.
type plainConfig struct{ Addr, Cert, Key string }

// start starts the process, and returns how long it took until it answered.
func (y *baselineServer) start(ctx context.Context, h2 bool) (time.Duration, error) {
	c := plainConfig{Addr: y.kit.addr}
	y.url = "http://"
	if h2 {
		c.Cert, c.Key, y.url = y.kit.cert(), y.kit.certKey(), "https://"
	}
	y.url += c.Addr
	b, err := json.Marshal(c)
	if err != nil {
		return 0, err
	}
	if err := writeFile(filepath.Join(y.dir, "config"), strings.NewReader(string(b))); err != nil {
		return 0, err
	}
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	cmd, ended := exec.Command(self), make(chan struct{})
	cmd.Env = append(os.Environ(), y.mark())
	cmd.Stderr = os.Stderr
	begun := time.Now()
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	y.ended = ended
	go func() { defer close(ended); cmd.Wait() }()
	err = y.await(ctx)
	return time.Since(begun), err
}

// mark returns an environment entry that all processes of this server have.
func (y *baselineServer) mark() string { return childEnv + "=" + y.job + ":" + y.dir }

// await waits for a response with a new boot ID.
func (y *baselineServer) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	client := (shape{fresh: true}).client(y.kit.roots)
	for {
		if res, err := client.Get(y.url + "/boot"); err == nil {
			b, err := io.ReadAll(res.Body)
			res.Body.Close()
			if boot := string(b); err == nil && boot != y.boot {
				y.boot = boot
				return nil
			}
		}
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("the baseline's server does not answer: %w", context.Cause(ctx))
		}
	}
}

// restart restarts the server, and waits until it responds and no old process is left.
func (y *baselineServer) restart(ctx context.Context) error {
	for _, p := range proctest.Marked(y.mark()) {
		if err := p.Signal(syscall.SIGHUP); err != nil {
			return err
		}
	}
	err := y.await(ctx)
	for err == nil && len(proctest.Marked(y.mark())) > 1 {
		err = wait.For(ctx, 5*time.Millisecond)
	}
	return err
}

func (y *baselineServer) stop() {
	if y.ended == nil {
		return
	}
	for _, p := range proctest.Marked(y.mark()) {
		p.Kill()
	}
	<-y.ended
	// After a hand-over the server is not our child, so we cannot wait for it to exit. Wait for its
	// address, which the next server needs.
	for begun := time.Now(); time.Since(begun) < patience; time.Sleep(time.Millisecond) {
		if l, err := net.Listen("tcp", y.kit.addr); err == nil {
			freeport.Release(l)
			return
		}
	}
}

// A plainServer is the code that runs in the process of a baseline server.
type plainServer struct {
	*http.Server
	is plainConfig
}

// newPlain loads the configuration and the data in dir. See openPlain for shared.
func newPlain(dir string, shared bool) (*plainServer, error) {
	b, err := os.ReadFile(filepath.Join(dir, "config"))
	if err != nil {
		return nil, err
	}
	var c plainConfig
	if err := json.Unmarshal(b, &c); err != nil {
		return nil, err
	}
	kv, err := openPlain(filepath.Join(dir, "kv.log"), shared)
	if err != nil {
		return nil, err
	}
	boot := rand.Text()
	mux := http.NewServeMux()
	mux.HandleFunc("GET /boot", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, boot) })
	mux.HandleFunc("GET /api/v3/kv/{key}", kv.get)
	mux.HandleFunc("POST /api/v3/kv/{key}", kv.post)
	return &plainServer{&http.Server{Handler: mux}, c}, nil
}

func (s *plainServer) serve(l net.Listener) error {
	if s.is.Cert != "" {
		return s.ServeTLS(l, s.is.Cert, s.is.Key)
	}
	return s.Serve(l)
}

// serveUntilHangUp serves l until hup receives a signal, and then returns the path of the binary.
func (s *plainServer) serveUntilHangUp(hup <-chan os.Signal, l net.Listener) (self string, err error) {
	failed := make(chan error, 1)
	go func() { failed <- s.serve(l) }()
	select {
	case err := <-failed:
		return "", err
	case <-hup:
		return os.Executable()
	}
}

// servePlain returns only if it fails.
func servePlain(dir string) (time.Duration, error) {
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)
	s, err := newPlain(dir, false)
	if err != nil {
		return 0, err
	}
	l, err := net.Listen("tcp", s.is.Addr)
	if err != nil {
		return 0, err
	}
	self, err := s.serveUntilHangUp(hup, l)
	if err != nil {
		return 0, err
	}
	return 0, syscall.Exec(self, os.Args, os.Environ())
}

// serveFlipped serves until tableflip has handed over to a new process and all requests have finished.
func serveFlipped(dir string) (time.Duration, error) {
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)
	s, err := newPlain(dir, true)
	if err != nil {
		return 0, err
	}
	flip, err := tableflip.New(tableflip.Options{})
	if err != nil {
		return 0, err
	}
	defer flip.Stop()
	l, err := flip.Listen("tcp", s.is.Addr)
	if err != nil {
		return 0, err
	}
	go s.serve(l)
	if err := flip.Ready(); err != nil {
		return 0, err
	}
	for {
		select {
		case <-hup:
			// The parent has exited, but tableflip may not have noticed yet.
			err := flip.WaitForParent(context.Background())
			if err == nil {
				err = flip.Upgrade()
			}
			if err != nil {
				return 0, err
			}
		case <-flip.Exit():
			return 0, s.Shutdown(context.Background())
		}
	}
}

// serveBeside hands over by package restart. It returns only if it fails.
func serveBeside(dir string) (time.Duration, error) {
	sockets, err := restart.New(restart.Config{AcceptWhenReady: true})
	if err != nil {
		return 0, err
	}
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)
	s, err := newPlain(dir, true)
	if err != nil {
		return 0, err
	}
	ctx := context.Background()
	l, err := sockets.Listen(ctx, "tcp", s.is.Addr)
	if err != nil {
		return 0, err
	}
	if err := sockets.Attach(s.Server); err != nil {
		return 0, err
	}
	if err := sockets.Ready(); err != nil {
		return 0, err
	}
	self, err := s.serveUntilHangUp(hup, l)
	if err != nil {
		return 0, err
	}
	method := sockets.HandOver(restart.HandOverConfig{Until: restart.UntilReady, Trust: true})
	for err = restart.ErrDraining; errors.Is(err, restart.ErrDraining); { // the old process has only just exited
		if err = wait.For(ctx, time.Millisecond); err == nil {
			err = method.Restart(ctx, self)
		}
	}
	return 0, err
}

// plainStore keeps keys and values as the store of kvd does, in memory and in a
// file to which every change is appended.
type plainStore struct {
	mu   sync.Mutex
	data map[string]string
	file *os.File
}

type plainChange struct{ Key, Value string }

// openPlain replays the log at path and ignores a partial last record: an append that crosses a page
// boundary becomes visible in two steps. If the log is shared, the old process is still running and will
// complete that record. Otherwise exec has killed the writer, and the record is truncated, as in kvd.
func openPlain(path string, shared bool) (*plainStore, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	s := &plainStore{data: map[string]string{}, file: f}
	end, partial, err := s.replay()
	if partial && !shared {
		err = f.Truncate(end)
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("replay %s at byte %d: %w", path, end, err)
	}
	return s, nil
}

// replay applies all complete records. It returns where they end, and whether a partial record follows.
func (s *plainStore) replay() (end int64, partial bool, err error) {
	for r := bufio.NewReader(s.file); ; {
		line, err := r.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return end, len(line) > 0, nil
		}
		var c plainChange
		if err == nil {
			err = json.Unmarshal(line, &c)
		}
		if err != nil {
			return end, false, err
		}
		s.data[c.Key] = c.Value
		end += int64(len(line))
	}
}

func (s *plainStore) get(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	value, ok := s.data[r.PathValue("key")]
	s.mu.Unlock()
	if !ok {
		http.NotFound(w, r)
		return
	}
	json.NewEncoder(w).Encode(map[string]string{"key": r.PathValue("key"), "value": value})
}

func (s *plainStore) post(w http.ResponseWriter, r *http.Request) {
	b, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	c := plainChange{r.PathValue("key"), string(b)}
	line, err := json.Marshal(c)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	s.mu.Lock()
	_, err = s.file.Write(append(line, '\n'))
	s.data[c.Key] = c.Value
	s.mu.Unlock()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	json.NewEncoder(w).Encode(map[string]string{"key": c.Key, "value": c.Value})
}
