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

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/subprocess"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/crashlog"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
)

const (
	Goos   = runtime.GOOS
	Goarch = runtime.GOARCH
)

// probeEnv asks a binary to answer a probe: "<descriptor>:<nonce>".
const probeEnv = "LEADERLAST_PROBE"

// An Answer is what a binary reports when it is probed.
type Answer struct {
	peerapi.Answer
	Settings
}

// Settings holds the settings that package nextupgrade checks, as far as a binary knows them during its probe.
type Settings struct {
	Keys       []string `json:"keys,omitempty"` // public keys that may sign the feed, as text
	Companions []string `json:"companions,omitempty"`
}

// AnswerProbe reports this binary's identity and exits, if the process was started as a probe. Otherwise it does
// nothing. settings may be nil. supported lists the features of this library version.
func AnswerProbe(id Identity, settings func() Settings, supported ...string) {
	if question := startup.Getenv(probeEnv); question != "" {
		var known Settings
		if settings != nil {
			known = settings()
		}
		os.Exit(answer(id, known, question, supported...))
	}
}

// answer writes this binary's identity as JSON, for the server that has started it as a probe. question has the form
// "DESCRIPTOR:NONCE". The result is the process's exit status: 0, or 2 on any failure.
func answer(id Identity, settings Settings, question string, supported ...string) int {
	fdText, nonce, ok := strings.Cut(question, ":")
	fd, err := strconv.Atoi(fdText)
	if !ok || err != nil || fd < 3 { // 0 to 2 are the standard streams
		return 2
	}
	out := os.NewFile(uintptr(fd), "probe")
	if out == nil {
		return 2
	}

	identity := peerapi.Answer{
		Nonce:    nonce,
		Product:  id.Product,
		Version:  id.Version,
		Variant:  id.Variant,
		OS:       Goos,
		Arch:     Goarch,
		Reads:    []int{runstate.Format},
		Writes:   runstate.Format,
		Features: strings.Join(supported, " "),
	}
	err = json.NewEncoder(out).Encode(Answer{Answer: identity, Settings: settings})
	if errors.Join(err, out.Close()) != nil {
		return 2
	}
	return 0
}

// CanAnswer reports whether the binary in r supports probes. A binary without that support would run as if started
// without arguments. A compressed binary is not recognized.
func CanAnswer(r io.Reader) (bool, error) {
	open := func() (io.ReadCloser, error) { return io.NopCloser(r), nil }
	return features.Binary{Open: open}.AnswersProbe()
}

// fileCanAnswer is like CanAnswer for the file at path. It returns false if that cannot be read.
func fileCanAnswer(path string) bool {
	found, _ := features.Binary{Path: path}.AnswersProbe()
	return found
}

// AskAsServer probes the binary at path like [Ask], but with the server's environment, which its loader and init
// functions may need. The service manager's variables are removed, so that the probe cannot act as the server.
//
// The probe runs in the root directory. Only if it fails there is it retried in the server's working directory, where
// init functions may find their files but could also modify the server's.
func AskAsServer(ctx context.Context, start startup.Start, path string, limit time.Duration) (Answer, error) {
	if !fileCanAnswer(path) { // without probe support, it could run on the server's data
		a, err := Ask(ctx, path, limit)
		return Answer{Answer: a}, err
	}

	env := startup.Without(startup.WithAdditions(), probeEnv, WatchdogEnv, WaitsEnv, BegunEnv,
		"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID", "LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES")
	a, err := ask(ctx, path, rootDir(), env, limit)

	var exit *exec.ExitError
	ended := errors.As(err, &exit) || errors.Is(err, syscall.ECHILD)
	if dir, dirErr := start.WorkDir(); ended && dirErr == nil && dir != rootDir() {
		return ask(ctx, path, dir, env, limit)
	}
	return a, err
}

// AskInstalled probes the file at the path of the running binary, and checks that it could take that binary's place.
// Nobody has verified the file, so it is not started if it would take the probe for an ordinary start.
func AskInstalled(ctx context.Context, s *Started, limit time.Duration) (peerapi.Answer, error) {
	if !fileCanAnswer(s.Program.Path) {
		return peerapi.Answer{}, errors.New("it is incomplete, compressed, or built without this library")
	}

	a, err := AskAsServer(ctx, s.Start, s.Program.Path, limit)
	if err == nil {
		err = matches(a.Answer, "it", "", s.Identity.Product, "", s.Identity.Variant)
	}
	return a.Answer, err
}

// Ask starts the binary at path as a probe and returns its answer. The process gets no arguments, and only the
// executable and library search paths from the environment. It is killed after limit, and has exited when Ask returns.
// An error ends with the binary's last output.
func Ask(ctx context.Context, path string, limit time.Duration) (peerapi.Answer, error) {
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return name != "PATH" && name != "LD_LIBRARY_PATH" && name != "DYLD_LIBRARY_PATH"
	})
	a, err := ask(ctx, path, rootDir(), env, limit)
	return a.Answer, err
}

// rootDir returns a neutral working directory for a probe: "/", or the current directory on Windows.
func rootDir() string {
	if Goos == "windows" {
		return ""
	}
	return "/"
}

// ask runs the binary at path as a probe in dir, reads its answer from a pipe, and kills any processes that it leaves
// behind.
func ask(ctx context.Context, path, dir string, env []string, limit time.Duration) (Answer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("no answer within %v", limit))
	defer cancel()

	r, w, err := os.Pipe()
	if err != nil {
		return Answer{}, fmt.Errorf("upgrade: probe: %w", err)
	}
	defer r.Close()

	nonce := NewID(8)
	env = append(slices.Clip(env), probeEnv+"=3:"+nonce)
	output := &outputTail{subprocess.Tail{Max: crashlog.MaxText}}
	cmd, err := startProbe(ctx, path, dir, env, w, output)
	w.Close()
	if err != nil {
		return Answer{}, fmt.Errorf("upgrade: probe: the new binary does not start: %w", err)
	}

	// A grandchild may keep the pipe open, so the read needs its own deadline.
	stop := context.AfterFunc(ctx, func() { r.SetReadDeadline(time.Now()) })
	defer stop()
	data, readErr := io.ReadAll(io.LimitReader(r, 64<<10))
	waitErr := cmd.Wait()
	_ = subprocess.KillGroup(cmd) // kill any children of the probe

	switch {
	case ctx.Err() != nil:
		return Answer{}, fmt.Errorf("upgrade: probe: the new binary hangs: %w%s", context.Cause(ctx), output)
	case probeHasFailed(waitErr, data):
		return Answer{}, fmt.Errorf("upgrade: probe: the new binary fails with %w%s", waitErr, output)
	case readErr != nil:
		return Answer{}, fmt.Errorf("upgrade: probe: %w", readErr)
	}
	return parseProbeAnswer(data, nonce, output)
}

// probeHasFailed reports whether waitErr, the result of waiting for a probe, shows a failure. A server may reap every
// child, which loses the exit status. That is no failure if the probe has written an answer.
func probeHasFailed(waitErr error, written []byte) bool {
	statusLost := len(written) > 0 && errors.Is(waitErr, syscall.ECHILD)
	return subprocess.Failed(waitErr) && !statusLost
}

// parseProbeAnswer decodes data, the answer of a probe, which must repeat nonce. Errors end with the probe's output.
func parseProbeAnswer(data []byte, nonce string, output *outputTail) (Answer, error) {
	var a Answer
	if len(data) == 0 {
		return a, fmt.Errorf("upgrade: probe: the new binary exits without an answer; "+
			"does its main begin with httpserver.New, daemon.New or upgrade.Probe?%s", output)
	}
	if err := json.Unmarshal(data, &a); err != nil || a.Nonce != nonce {
		return a, fmt.Errorf("upgrade: probe: the new binary answers %.80q, which is not a probe response%s",
			data, output)
	}
	return a, nil
}

// startProbe starts the binary at path in its own session, with w as descriptor 3. It retries on ETXTBSY, because a
// child that the server has just forked may briefly hold the new file open for writing.
func startProbe(ctx context.Context, path, dir string, env []string, w *os.File, output io.Writer) (*exec.Cmd, error) {
	for try := 0; ; try++ {
		cmd := exec.CommandContext(ctx, path)
		cmd.Dir = dir
		cmd.Env = env
		cmd.ExtraFiles = []*os.File{w}
		cmd.Stdout = output
		cmd.Stderr = output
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

// CheckAnswer returns an error if the probe's answer a shows that the binary must not be installed as the given
// product, version and variant.
func CheckAnswer(a peerapi.Answer, product, version, variant string) error {
	return matches(a, "the binary in the archive", "its manifest says", product, version, variant)
}

// CheckPreviousAnswer is like [CheckAnswer] for the previous binary: it checks the probe's answer before a rollback.
func CheckPreviousAnswer(a peerapi.Answer, product, version string) error {
	return matches(a, "the previous binary", "the journal says", product, version, "")
}

// matches checks a probe's answer against the expected product, version (want) and variant, this platform, and the
// record format. In errors, subject names the binary and source the origin of want.
func matches(a peerapi.Answer, subject, source, product, want, variant string) error {
	switch {
	case a.Product != product:
		return fmt.Errorf("%s identifies itself as %q, not %q", subject, a.Product, product)
	case want != "" && !version.Same(a.Version, want):
		return fmt.Errorf("%s reports version %q; %s %q", subject, a.Version, source, want)
	case a.OS != Goos || a.Arch != Goarch:
		return fmt.Errorf("%s reports that it was built for %s/%s; this is %s/%s", subject, a.OS, a.Arch, Goos, Goarch)
	case variant != "" && a.Variant != "" && a.Variant != variant:
		return fmt.Errorf("%s reports variant %q; this server is %q", subject, a.Variant, variant)
	case !slices.Contains(a.Reads, runstate.Format):
		return fmt.Errorf("%s reads record formats %v; the record is written in %d", subject, a.Reads, runstate.Format)
	case a.Writes > runstate.Format:
		return fmt.Errorf("%s immediately writes record format %d; this one reads up to %d", subject, a.Writes,
			runstate.Format)
	}
	return nil
}

// An outputTail collects the end of a probe's output and formats it as the suffix of an error.
type outputTail struct{ subprocess.Tail }

func (w *outputTail) String() string { return crashlog.Suffix(crashlog.Lines([]byte(w.Tail.String()))) }
