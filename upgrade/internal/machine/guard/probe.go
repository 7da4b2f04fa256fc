package guard

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/internal/scan"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/subprocess"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
)

const (
	Goos   = runtime.GOOS
	Goarch = runtime.GOARCH
)

// probeEnv asks a program to answer a probe: "<descriptor>:<nonce>".
const probeEnv = "LEADERLAST_PROBE"

// An Answer is what a binary reports when it is probed.
type Answer struct {
	api.Answer
	Settings
}

// Settings are those that package nextupgrade judges, as far as a binary knows them when it is probed.
type Settings struct {
	Keys       []string `json:"keys,omitempty"` // the texts of those that may sign the feed
	Companions []string `json:"companions,omitempty"`
}

// AnswerProbe says who this program is and ends the process, if it was started to be
// asked that. settings may be nil. features are those of package decide.
func AnswerProbe(id Identity, settings func() Settings, features ...string) {
	if question := startup.Getenv(probeEnv); question != "" {
		var known Settings
		if settings != nil {
			known = settings()
		}
		os.Exit(answer(id, known, question, features...))
	}
}

func answer(id Identity, settings Settings, question string, features ...string) int {
	fd, nonce, ok := strings.Cut(question, ":")
	n, err := strconv.Atoi(fd)
	if !ok || err != nil || n < 3 {
		return 2
	}
	out := os.NewFile(uintptr(n), "probe")
	if out == nil {
		return 2
	}
	err = json.NewEncoder(out).Encode(Answer{Settings: settings, Answer: api.Answer{
		Nonce: nonce, Product: id.Product, Version: id.Version, Variant: id.Variant, OS: Goos, Arch: Goarch,
		Reads: []int{tracking.Format}, Writes: tracking.Format, Features: strings.Join(features, " "),
	}})
	if errors.Join(err, out.Close()) != nil {
		return 2
	}
	return 0
}

// CanAnswer reports whether a program has the question of a probe in it. One that has not
// would do what it does without arguments, were it asked. A compressed one hides it.
func CanAnswer(r io.Reader) (bool, error) { return scan.Contains(r, probeEnv) }

// KnowsSum reports whether the program at path knows the arguments of its server by their
// sum. Those of earlier versions do not, and one whose words are hidden is taken for such.
func KnowsSum(path string) bool { return scan.File(path, `json:"args_sum`) }

// AskAsServer is Ask with the environment that the next program gets, so that its loader and
// its init functions find what they need. The variables of the service manager are left out:
// a probe does not speak for the server.
//
// Only a program that fails in the root directory is started again in that of the server,
// where its init functions may find their files, but may also write to those of the server.
func AskAsServer(ctx context.Context, start startup.Start, path string, limit time.Duration) (Answer, error) {
	if !scan.File(path, probeEnv) { // it may know of no probe, and would then run on the data of the server
		a, err := Ask(ctx, path, limit)
		return Answer{Answer: a}, err
	}
	env := startup.Without(startup.Environ(), probeEnv, LifeEnv, WaitsEnv, BegunEnv,
		"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID", "LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES")
	a, err := ask(ctx, path, rootDir(), env, limit)
	var exit *exec.ExitError
	ended := errors.As(err, &exit) || errors.Is(err, syscall.ECHILD)
	if dir, dirErr := start.WorkDir(); ended && dirErr == nil && dir != rootDir() {
		return ask(ctx, path, dir, env, limit)
	}
	return a, err
}

// Ask starts the program at path as a probe and returns its answer. The process gets no
// arguments, at most limit, and of the environment only the search paths for programs and
// libraries; it is gone when Ask returns. The error ends with the last words of the program.
func Ask(ctx context.Context, path string, limit time.Duration) (api.Answer, error) {
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return name != "PATH" && name != "LD_LIBRARY_PATH" && name != "DYLD_LIBRARY_PATH"
	})
	a, err := ask(ctx, path, rootDir(), env, limit)
	return a.Answer, err
}

func rootDir() string {
	if Goos == "windows" {
		return ""
	}
	return "/"
}

func ask(ctx context.Context, path, dir string, env []string, limit time.Duration) (Answer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no answer within %v", limit))
	defer cancel()
	r, w, err := os.Pipe()
	if err != nil {
		return Answer{}, fmt.Errorf("upgrade: probe: %w", err)
	}
	defer r.Close()
	nonce := NewID(8)
	output := &outputTail{subprocess.Tail{Max: crashlog.MaxText}}
	cmd, err := startProbe(ctx, path, dir, append(slices.Clip(env), probeEnv+"=3:"+nonce), w, output)
	if err != nil {
		w.Close()
		return Answer{}, fmt.Errorf("upgrade: probe: the new binary does not start: %w", err)
	}
	w.Close()
	// The pipe ends with the last process that holds it; a grandchild must not
	// keep us waiting.
	stop := context.AfterFunc(ctx, func() { r.SetReadDeadline(time.Now()) })
	defer stop()
	data, readErr := io.ReadAll(io.LimitReader(r, 64<<10))
	waitErr := cmd.Wait()
	_ = subprocess.KillGroup(cmd) // what it has started
	// A server may reap every child. The exit status is then lost, and the answer decides.
	reaped := len(data) > 0 && errors.Is(waitErr, syscall.ECHILD)
	var a Answer
	switch {
	case ctx.Err() != nil:
		return a, fmt.Errorf("upgrade: probe: the new binary hangs: %w%s", context.Cause(ctx), output)
	case subprocess.Failed(waitErr) && !reaped:
		return a, fmt.Errorf("upgrade: probe: the new binary fails with %w%s", waitErr, output)
	case readErr != nil:
		return a, fmt.Errorf("upgrade: probe: %w", readErr)
	case len(data) == 0:
		return a, fmt.Errorf("upgrade: probe: the new binary exits without an answer; "+
			"does its main begin with httpserver.New, daemon.New or upgrade.Probe?%s", output)
	}
	if err := json.Unmarshal(data, &a); err != nil || a.Nonce != nonce {
		return a, fmt.Errorf("upgrade: probe: the new binary answers %.80q, which is not a probe response%s", data, output)
	}
	return a, nil
}

// startProbe starts the program at path. Where the server starts children of its
// own at that moment, the file may still count as open for writing in one of
// them: the kernel lets a fork's parent go on before the child has closed what it
// inherited. That passes.
func startProbe(ctx context.Context, path, dir string, env []string, w *os.File, output io.Writer) (*exec.Cmd, error) {
	for try := 0; ; try++ {
		cmd := exec.CommandContext(ctx, path)
		cmd.Dir, cmd.Env = dir, env
		cmd.ExtraFiles = []*os.File{w}
		cmd.Stdout, cmd.Stderr = output, output
		cmd.WaitDelay = time.Second
		subprocess.OwnSession(cmd)
		cmd.Cancel = func() error { return subprocess.KillGroup(cmd) }
		err := cmd.Start()
		if !errors.Is(err, syscall.ETXTBSY) || try == 100 || ctx.Err() != nil {
			return cmd, err
		}
		wait.For(ctx, 5*time.Millisecond)
	}
}

// Fits returns an error that says why a program that gives this answer must not
// be installed as version of product.
func Fits(a api.Answer, product, version, variant string) error {
	return matches(a, "the binary in the archive", "its manifest says", product, version, variant)
}

// Returns is fits of the program that is kept from before.
func Returns(a api.Answer, product, version string) error {
	return matches(a, "the previous binary", "the journal says", product, version, "")
}

func matches(a api.Answer, subject, source, product, want, variant string) error {
	switch {
	case a.Product != product:
		return fmt.Errorf("%s identifies itself as %q, not %q", subject, a.Product, product)
	case want != "" && !version.Same(a.Version, want):
		return fmt.Errorf("%s reports version %q; %s %q", subject, a.Version, source, want)
	case a.OS != Goos || a.Arch != Goarch:
		return fmt.Errorf("%s reports that it was built for %s/%s; this is %s/%s", subject, a.OS, a.Arch, Goos, Goarch)
	case variant != "" && a.Variant != "" && a.Variant != variant:
		return fmt.Errorf("%s reports variant %q; this server is %q", subject, a.Variant, variant)
	case !slices.Contains(a.Reads, tracking.Format):
		return fmt.Errorf("%s reads record formats %v; the record is written in %d", subject, a.Reads, tracking.Format)
	case a.Writes > tracking.Format:
		return fmt.Errorf("%s immediately writes record format %d; this one reads up to %d", subject, a.Writes, tracking.Format)
	}
	return nil
}

// outputTail is the end of what a program wrote, for the end of an error.
type outputTail struct{ subprocess.Tail }

func (w *outputTail) String() string { return crashlog.Suffix(crashlog.Lines([]byte(w.Tail.String()))) }
