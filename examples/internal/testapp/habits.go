//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime/pprof"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/upgrade/datacopy"
)

// init applies the habits that take effect before main, unless the process runs an upgrade command.
func init() {
	if isCommand() {
		return
	}
	if exists(filepath.Join(binaryDir(), "needs-secret")) {
		secret()
	}
	if has("unsets a secret in init") {
		secret()
		os.Unsetenv("SECRET")
	}
	if has("reads a file in init") {
		read(keyFile)
	}
}

func (a *app) applyHabits() {
	for name := range strings.SplitSeq(setting("HABITS"), ",") {
		if habit := habits[name]; habit != nil {
			habit(a)
		}
	}
}

// habits holds the startup behaviours by name. They are applied before Boot.
var habits = map[string]func(a *app){
	"unsets a secret":        func(*app) { secret(); os.Unsetenv("SECRET") },
	"empties a secret":       func(*app) { secret(); os.Setenv("SECRET", "") },
	"clears its environment": func(*app) { secret(); os.Clearenv() },
	"loads an env file": func(a *app) {
		if os.Getenv("SETTING") == "" {
			os.Setenv("SETTING", read("setting"))
		}
		a.value = os.Getenv("SETTING")
	},
	"counts in a variable": func(a *app) {
		a.value = os.Getenv("SETTING") + "I"
		os.Setenv("SETTING", a.value)
	},
	"takes activated sockets itself": func(*app) {
		if os.Getenv("LISTEN_FDS") != "" {
			must(errors.Join(syscall.Close(3), os.Unsetenv("LISTEN_FDS"), os.Unsetenv("LISTEN_PID")))
		}
	},
	"hides its arguments": func(*app) { os.Args[1] = "--password=***" },
	"changes its directory": func(a *app) {
		a.http.Dir = absolute("app-upgrades")
		a.http.Keys = []string{"../release.pub"}
		must(os.Chdir("data"))
		syscall.Umask(0o077)
	},
	"sets its umask":  func(*app) { syscall.Umask(0o077) },
	"profiles itself": func(*app) { must(pprof.StartCPUProfile(io.Discard)) },
	"sets an alarm": func(*app) {
		_, err := unix.Setitimer(unix.ItimerReal, unix.MakeItimerval(0, time.Hour))
		must(err)
	},
	"logs to a file": func(*app) {
		f, err := os.OpenFile("app.log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		must(errors.Join(err, unix.Dup2(int(f.Fd()), 1), unix.Dup2(int(f.Fd()), 2), os.Stdin.Close()))
	},
	"locks a PID file": func(a *app) {
		a.boot()
		f, err := os.Create("app.pid")
		must(errors.Join(err, syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)))
		fmt.Fprintln(f, os.Getpid())
		a.engine.Stop = func(context.Context) error { return f.Close() }
	},
	"releases its lock": func(a *app) {
		a.boot()
		f, err := os.Create("app.pid")
		lock := func(how int) func(context.Context) error {
			return func(context.Context) error { return syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB) }
		}
		must(errors.Join(err, lock(syscall.LOCK_EX)(context.Background())))
		a.engine.Stop = lock(syscall.LOCK_UN)
		if a.http.HandOver != nil {
			a.http.HandOver.Release = lock(syscall.LOCK_UN)
			a.http.HandOver.Reacquire = lock(syscall.LOCK_EX)
		}
	},
	"drops root": func(a *app) {
		a.boot()
		dropRoot()
	},
	"leaves the home of root": func(a *app) {
		must(os.Chdir(binaryDir()))
		dropRoot()
	},

	"reads its address from a file": func(a *app) { a.srv.Addr = read("setting") },
	"removes its socket file": func(a *app) {
		os.Remove("app.sock")
		a.serveUnix()
	},
	"leaves its socket file": (*app).serveUnix,
	"removes its socket":     (*app).serveUnix, // in a deferred call
	"serves TLS":             func(a *app) { a.serveTLS("cert.pem", "key.pem") },
	"has administrators": func(a *app) {
		a.http.Admin = func(*http.Request) error { return errors.New("administrators only") }
	},
	"checks its settings": func(a *app) {
		load := func(context.Context) error { _, err := strconv.Atoi(read("setting")); return err }
		must(load(context.Background()))
		a.engine.Startable = load
	},

	"copies its data": func(a *app) {
		*a.data = datacopy.Config{Path: "votes", Check: func(string) error { return nil }}
	},
	"has a Stop hook":    func(a *app) { a.engine.Stop = doNothing },
	"shuts down in Stop": func(a *app) { a.engine.Stop = a.srv.Shutdown },
	"shuts down when it drains": func(a *app) {
		a.boot()
		go func() {
			<-a.sockets.Draining()
			a.srv.Shutdown(context.Background())
		}()
	},
	"shuts down at SIGUSR1": func(a *app) {
		onSignal(syscall.SIGUSR1, func() { a.srv.Shutdown(context.Background()) })
	},

	"runs commands": func(*app) {
		go func() {
			for {
				must(exec.Command("sleep", "0.4").Run())
			}
		}()
	},
	"ends its worker in Stop": func(a *app) {
		worker := startWorker(a)
		a.engine.Stop = func(context.Context) error { worker.Process.Kill(); worker.Wait(); return nil }
	},
	"leaves its worker running": func(a *app) { startWorker(a) },
	"reaps every child":         func(*app) { signal.Ignore(syscall.SIGCHLD) },

	"fills its log pipe in the checks": (*app).fillLogPipeInChecks,
	"fails to release":                 (*app).failToRelease,
	"outlives Run":                     (*app).outliveRun,
}

func secret() {
	if os.Getenv("SECRET") == "" {
		must(errors.New("SECRET is not set"))
	}
}

func read(file string) string {
	text, err := os.ReadFile(file)
	must(err)
	return strings.TrimSpace(string(text))
}

func absolute(path string) string {
	path, err := filepath.Abs(path)
	must(err)
	return path
}

func binaryDir() string {
	path, _ := os.Executable() // fails without /proc
	return filepath.Dir(path)
}

const nobody = 65534

func dropRoot() {
	if os.Getuid() == 0 {
		must(errors.Join(syscall.Setgid(nobody), syscall.Setuid(nobody)))
	}
}

func startWorker(a *app) *exec.Cmd {
	worker := exec.Command("sleep", "600")
	must(worker.Start())
	a.value = strconv.Itoa(worker.Process.Pid)
	return worker
}
