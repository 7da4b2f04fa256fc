package bake_test

import (
	"bytes"
	"context"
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

func application(addr string) {
	path, _ := os.Executable()
	binary, _ := os.ReadFile("/proc/self/exe")
	version := string(binary[len(binary)-len("1.0.0"):])
	self := httpserver.New(httpserver.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	self.Upgrade.MinHealthy = 100 * time.Millisecond
	stall := func(stage string) {
		if _, err := os.Stat("exit-" + stage); err == nil {
			os.Exit(1)
		}
		if os.Remove("stall-"+stage) == nil {
			time.Sleep(time.Minute)
		}
	}
	stall("before-boot")
	self.Boot()
	stall("after-boot")
	began := time.Now().UnixNano()
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, version, " ", os.Getpid(), began) })
	http.HandleFunc("/exec", func(http.ResponseWriter, *http.Request) { _ = syscall.Exec(path, os.Args, os.Environ()) })
	http.HandleFunc("/gc", func(http.ResponseWriter, *http.Request) { runtime.GC() })
	http.HandleFunc("/exit", func(http.ResponseWriter, *http.Request) { os.Exit(0) })
	http.HandleFunc("/panic", func(http.ResponseWriter, *http.Request) { go panic("as requested") })
	http.HandleFunc("/fatal", func(http.ResponseWriter, *http.Request) { log.Fatal("as requested") })
	if _, err := os.Stat("vouch"); err == nil {
		self.Upgrade.Readable = func(context.Context, string) error { return nil }
	}
	if err := self.ListenAndServe(&http.Server{Addr: addr}); err != nil {
		log.Fatal(err)
	}
}

// An app is a real server that was upgraded to 1.1.0.
type app struct {
	t         *testing.T
	dir, addr string
	env       []string
	watched   bool
	cmd       *exec.Cmd
}

// newApp upgrades with a bake time.
func newApp(t *testing.T, watched bool) *app {
	a := oldApp(t, watched)
	a.upgrade("--yes --bake-time 1h next.zip")
	return a
}

// oldApp returns a server that runs 1.0.0, and has the archive next.zip.
func oldApp(t *testing.T, watched bool) *app {
	l := proctest.Listen(t)
	a := &app{t: t, dir: t.TempDir(), addr: l.Addr().String(), watched: watched}
	a.must(freeport.Release(l))
	a.env = append(os.Environ(), addrEnv+"="+a.addr, "BAKE_TEST_DIR="+a.dir)
	if !watched {
		a.env = append(a.env, "SUPERVISOR_ENABLED=1")
	}
	t.Cleanup(func() {
		for range 2 { // a watchdog may have restarted the server
			for _, p := range proctest.Marked("BAKE_TEST_DIR=" + a.dir) {
				_ = p.Kill()
			}
		}
	})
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

func (a *app) upgrade(args string) {
	a.t.Helper()
	if out, err := a.command(strings.Fields("upgrade " + args)...).CombinedOutput(); err != nil {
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

func (a *app) until(what string, ok func() bool) {
	a.t.Helper()
	for limit := time.Now().Add(2 * time.Minute); !ok(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(limit) {
			out, _ := os.ReadFile(a.path("log"))
			a.t.Fatalf("timed out waiting until %s; %+v\n%s", what, a.journal().Bake, out)
		}
	}
}

// serves waits until version gives a different response than before. Any watchdog holds the port by then.
func (a *app) serves(version, before string) (answer string) {
	a.t.Helper()
	a.until(version+" serves", func() bool {
		answer = a.get("/")
		_, err := os.Stat(fmt.Sprintf("/proc/%d/fd/128", a.journal().Bake.WatchdogPID))
		return strings.HasPrefix(answer, version) && answer != before && (err == nil || !a.watched || version == "1.0.0")
	})
	return answer
}

func (a *app) journal() journal.Journal {
	j, err := journal.Load(binfile.Program{Path: a.path("app")})
	a.must(err)
	return j
}

func (a *app) crashes(want int) {
	a.t.Helper()
	if b := a.journal().Bake; b.Crashes != want || !b.Watches("1.1.0") {
		a.t.Fatalf("want %d crashes: %+v", want, b)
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
	a.must(os.WriteFile(a.path("stall-"+stage), nil, 0o600))
	a.start()
	a.until("the start stalls", func() bool { _, err := os.Stat(a.path("stall-" + stage)); return err != nil })
	if a.stop(); a.cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGTERM {
		a.t.Fatalf("%s: %v", stage, a.cmd.ProcessState)
	}
}

func TestExecAndSignalsAreNoCrashes(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	cases := tiertest.NewMatrix(t, "watchdog")
	for name, watched := range map[string]bool{"watchdog": true, "supervisor": false} {
		cases.Run(name, func(t *testing.T) {
			a := newApp(t, watched)
			answer := a.serves("1.1.0", "")
			for range 3 {
				a.get("/exec")
				if answer = a.serves("1.1.0", answer); strings.Fields(answer)[1] != strconv.Itoa(a.cmd.Process.Pid) {
					t.Fatalf("the process has not survived its exec: %s", answer)
				}
			}
			a.crashes(0)
			a.stop()
			a.stopsWhileStarting("before-boot")
			a.stopsWhileStarting("after-boot")
			a.start()
			answer = a.serves("1.1.0", "")
			a.crashes(0)

			a.get("/exit") // an unrequested exit
			if _ = a.cmd.Wait(); !watched {
				a.start()
			}
			answer = a.serves("1.1.0", answer)
			a.get("/exec")
			a.serves("1.1.0", answer)
			a.crashes(1)
		})
	}
}

// Under a supervisor, Probe locks the binary to count the start, and Boot takes that lock over.
func TestLockOutlastsGarbageCollections(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	a := newApp(t, false)
	a.stop()
	a.start()
	a.serves("1.1.0", "")
	for range 10 {
		if a.get("/gc"); !sysinfo.Locked(a.path("app")) {
			t.Fatal("the server has lost the lock on its binary")
		}
	}
}

// Both versions exit before Boot, as if they could not open their database.
func TestCrashesOfBothVersionsAtTheirStart(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	a := newApp(t, false)
	a.stop()
	crash := func(times int) {
		a.must(os.WriteFile(a.path("exit-before-boot"), nil, 0o600))
		for range times {
			a.start()
			_ = a.cmd.Wait()
		}
		a.must(os.Remove(a.path("exit-before-boot")))
	}
	crash(5) // the fourth start rolls back, and is the first crash of 1.0.0
	a.stopsWhileStarting("before-boot")
	a.stopsWhileStarting("after-boot")
	a.start()
	answer := a.serves("1.0.0", "")
	a.get("/exec")
	a.serves("1.0.0", answer)
	if a.stop(); a.journal().Setback.Excused {
		t.Fatalf("excused after two crashes: %+v", a.journal().Setback)
	}
	crash(1)
	a.start()
	if a.serves("1.0.0", ""); !a.journal().Setback.Excused {
		t.Errorf("not excused after three crashes: %+v", a.journal().Setback)
	}
}
