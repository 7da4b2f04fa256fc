package bake_test

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpserver"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

// addrEnv makes the test binary an application that listens there. Its version is at the end of its file.
const addrEnv = "BAKE_TEST_ADDR"

func TestMain(m *testing.M) {
	if addr := os.Getenv(addrEnv); addr != "" {
		application(addr)
		return
	}
	proctest.Guard()
	os.Exit(m.Run())
}

// application is the server under test. Files in its working directory and requests control how it fails.
func application(addr string) {
	path, _ := os.Executable()
	binary, _ := os.ReadFile("/proc/self/exe")
	version := string(binary[len(binary)-len("1.0.0"):])
	self := httpserver.New(httpserver.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	self.Upgrade.MinHealthy = 100 * time.Millisecond

	exitOrStall("before-boot")
	self.Boot()
	exitOrStall("after-boot")

	// The response differs for each process, and after an exec.
	began := time.Now().UnixNano()
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, version, " ", os.Getpid(), began)
	})
	http.HandleFunc("/exec", func(http.ResponseWriter, *http.Request) { _ = syscall.Exec(path, os.Args, os.Environ()) })
	http.HandleFunc("/gc", func(http.ResponseWriter, *http.Request) { runtime.GC() })
	http.HandleFunc("/exit", func(http.ResponseWriter, *http.Request) { os.Exit(0) })
	http.HandleFunc("/panic", func(http.ResponseWriter, *http.Request) { go panic("as requested") })
	http.HandleFunc("/fatal", func(http.ResponseWriter, *http.Request) { log.Fatal("as requested") })

	if _, err := os.Stat("vouch"); err == nil {
		self.Upgrade.Readable = upgrade.AlwaysReadable
	}
	if _, err := os.Stat("own-record"); err == nil {
		self.Upgrade.Tracking = openRecord(path)
	}
	if err := self.ListenAndServe(&http.Server{Addr: addr}); err != nil {
		log.Fatal(err)
	}
}

// exitOrStall exits if the file exit-STAGE exists. If stall-STAGE exists, it removes that and sleeps.
func exitOrStall(stage string) {
	if _, err := os.Stat("exit-" + stage); err == nil {
		os.Exit(1)
	}
	if err := os.Remove("stall-" + stage); err == nil {
		time.Sleep(time.Minute)
	}
}

// A mode names what restarts a server that has crashed.
type mode string

const (
	withWatchdog   mode = "watchdog"
	withSupervisor mode = "supervisor" // the test plays the supervisor
)

var modes = []mode{withWatchdog, withSupervisor}

// An app is a real server in a directory of its own.
type app struct {
	t         *testing.T
	dir, addr string
	env       []string
	mode      mode
	cmd       *exec.Cmd // the process that start has started last
}

// newApp returns a server that was upgraded to 1.1.0 with a bake time.
func newApp(t *testing.T, mode mode) *app {
	a := oldApp(t, mode)
	a.upgrade("--yes --bake-time 1h next.zip")
	return a
}

// oldApp returns a server that runs 1.0.0, and has the archive next.zip.
func oldApp(t *testing.T, mode mode) *app {
	listener := proctest.Listen(t)
	a := &app{t: t, dir: t.TempDir(), addr: listener.Addr().String(), mode: mode}
	a.must(freeport.Release(listener))

	a.env = append(os.Environ(), addrEnv+"="+a.addr, "BAKE_TEST_DIR="+a.dir)
	if mode == withSupervisor {
		a.env = append(a.env, "SUPERVISOR_ENABLED=1")
	}
	t.Cleanup(func() {
		for range 2 { // a watchdog may have restarted the server
			for _, process := range a.processes() {
				_ = process.Kill()
			}
		}
	})

	// Both versions are the test binary, followed by their number.
	binary, err := os.ReadFile("/proc/self/exe")
	a.must(err)
	syscall.ForkLock.Lock() // a child that inherits the open file would make it busy
	a.must(os.WriteFile(a.path("app"), append(bytes.Clone(binary), "1.0.0"...), 0o755))
	syscall.ForkLock.Unlock()
	a.must(os.WriteFile(a.path("next"), append(binary, "1.1.0"...), 0o755))

	a.upgrade("keygen --no-password --out release")
	a.upgrade("pack --stored --version 1.1.0 --counter 2 --out next.zip bin/linux/" + runtime.GOARCH + "/app=next")
	a.upgrade("sign --key release.key next.zip")

	a.start()
	a.serves("1.0.0", "")
	return a
}

// processes returns the running processes of this app, including any watchdog.
func (a *app) processes() []*os.Process { return proctest.Marked("BAKE_TEST_DIR=" + a.dir) }

func (a *app) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

func (a *app) path(name string) string { return filepath.Join(a.dir, name) }

func (a *app) command(args ...string) *exec.Cmd {
	cmd := exec.Command(a.path("app"), args...)
	cmd.Dir = a.dir
	cmd.Env = a.env
	return cmd
}

// upgrade runs the subcommand "upgrade" with args, and fails the test on an error.
func (a *app) upgrade(args string) {
	a.t.Helper()
	cmd := a.command(strings.Fields("upgrade " + args)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		a.t.Fatalf("%s: %v\n%s", args, err, out)
	}
}

func (a *app) start() {
	out, err := os.OpenFile(a.path("log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	a.must(err)
	defer out.Close()

	a.cmd = a.command()
	a.cmd.Stderr = out
	a.must(a.cmd.Start())
}

// get returns the server's response for path, or "" if there is none.
func (a *app) get(path string) string {
	client := http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + a.addr + path)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()

	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

// until polls done, and fails the test if it stays false for two minutes.
func (a *app) until(what string, done func() bool) {
	a.t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for !done() {
		if time.Now().After(deadline) {
			out, _ := os.ReadFile(a.path("log"))
			a.t.Fatalf("timed out waiting until %s; %+v\n%s", what, a.journal().Bake, out)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// serves waits until version gives a different response than before. Any watchdog holds the port by then.
func (a *app) serves(version, before string) (answer string) {
	a.t.Helper()
	needsWatchdog := a.mode == withWatchdog && version != "1.0.0"

	a.until(version+" serves", func() bool {
		answer = a.get("/")
		_, err := os.Stat(fmt.Sprintf("/proc/%d/fd/128", a.journal().Bake.WatchdogPID))
		watchdogHoldsPort := err == nil
		if needsWatchdog && !watchdogHoldsPort {
			return false
		}
		return strings.HasPrefix(answer, version) && answer != before
	})
	return answer
}

func (a *app) journal() journal.Journal {
	j, err := journal.Load(binfile.Program{Path: a.path("app")})
	a.must(err)
	return j
}

// wantCrashes fails the test unless 1.1.0 is observed, and has crashed that many times.
func (a *app) wantCrashes(want int) {
	a.t.Helper()
	bake := a.journal().Bake
	if !bake.Watches("1.1.0") {
		a.t.Fatalf("got %+v, want an observation of 1.1.0", bake)
	}
	if bake.Crashes != want {
		a.t.Fatalf("got %d crashes, want %d: %+v", bake.Crashes, want, bake)
	}
}

// stop ends the process that start has started, as an operator does.
func (a *app) stop() {
	a.must(a.cmd.Process.Signal(syscall.SIGTERM))
	_ = a.cmd.Wait()
}

// stopsWhileStarting stops a start that stalls at stage, which has to die of the signal as it would without a bake
// time.
func (a *app) stopsWhileStarting(stage string) {
	a.t.Helper()
	marker := a.path("stall-" + stage)
	a.must(os.WriteFile(marker, nil, 0o600))
	a.start()
	a.until("the start stalls", func() bool {
		_, err := os.Stat(marker)
		return err != nil
	})

	a.stop()

	status := a.cmd.ProcessState.Sys().(syscall.WaitStatus)
	if status.Signal() != syscall.SIGTERM {
		a.t.Fatalf("%s: the process ended with %v, want SIGTERM", stage, a.cmd.ProcessState)
	}
}

// crashesBeforeBoot starts the server that many times, and has each process exit before Boot.
func (a *app) crashesBeforeBoot(times int) {
	marker := a.path("exit-before-boot")
	a.must(os.WriteFile(marker, nil, 0o600))
	for range times {
		a.start()
		_ = a.cmd.Wait()
	}
	a.must(os.Remove(marker))
}

func TestExecAndSignalsAreNoCrashes(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	cases := tiertest.NewMatrix(t, "watchdog")
	for _, mode := range modes {
		cases.Run(string(mode), func(t *testing.T) {
			a := newApp(t, mode)
			answer := a.serves("1.1.0", "")

			// An exec is no crash.
			wantPID := strconv.Itoa(a.cmd.Process.Pid)
			for range 3 {
				a.get("/exec")
				answer = a.serves("1.1.0", answer)
				if got := strings.Fields(answer)[1]; got != wantPID {
					t.Fatalf("after its exec the server has the PID %s, want %s", got, wantPID)
				}
			}
			a.wantCrashes(0)

			// Neither is a stop signal, whenever it comes.
			a.stop()
			a.stopsWhileStarting("before-boot")
			a.stopsWhileStarting("after-boot")
			a.start()
			answer = a.serves("1.1.0", "")
			a.wantCrashes(0)

			// An unrequested exit is one, and a later exec does not count it again.
			a.get("/exit")
			_ = a.cmd.Wait()
			if mode == withSupervisor {
				a.start()
			}
			answer = a.serves("1.1.0", answer)
			a.get("/exec")
			a.serves("1.1.0", answer)
			a.wantCrashes(1)
		})
	}
}

// Under a supervisor, Probe locks the binary to count the start, and Boot takes that lock over.
func TestLockOutlastsGarbageCollections(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	a := newApp(t, withSupervisor)
	a.stop()
	a.start()
	a.serves("1.1.0", "")

	for range 10 {
		a.get("/gc")
		if !sysinfo.Locked(a.path("app")) {
			t.Fatal("the server has lost the lock on its binary")
		}
	}
}

// Both versions exit before Boot, as if they could not open their database.
func TestCrashesOfBothVersionsAtTheirStart(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	a := newApp(t, withSupervisor)
	a.stop()

	// The fourth start rolls back, and is the first crash of 1.0.0. The fifth is its second.
	a.crashesBeforeBoot(5)

	// Stop signals and an exec add no crash.
	a.stopsWhileStarting("before-boot")
	a.stopsWhileStarting("after-boot")
	a.start()
	answer := a.serves("1.0.0", "")
	a.get("/exec")
	a.serves("1.0.0", answer)
	a.until("1.0.0 has passed its trial", func() bool { return !a.journal().Bake.Return.OnTrial() })
	a.stop()
	if setback := a.journal().Setback; setback.Excused {
		t.Fatalf("after two crashes: %+v, want the release not excused", setback)
	}

	// The third crash of 1.0.0 excuses the release.
	a.crashesBeforeBoot(1)
	a.start()
	a.serves("1.0.0", "")
	if setback := a.journal().Setback; !setback.Excused {
		t.Errorf("after three crashes: %+v, want the release excused", setback)
	}
}
