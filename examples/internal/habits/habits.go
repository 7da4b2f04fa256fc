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
)

// init applies the habits that take effect before main, unless the process runs an upgrade command.
func init() {
	if len(os.Args) > 1 && os.Args[1] == "upgrade" {
		return
	}
	if _, err := os.Stat(filepath.Join(filepath.Dir(executable()), "needs-secret")); err == nil {
		secret()
	}
	switch os.Getenv("HABIT") {
	case "unsets a secret in init":
		secret()
		os.Unsetenv("SECRET")
	case "reads a file in init":
		read("release.pub")
	}
}

// habits holds the startup behaviours by name. The selected one is called between httpserver.New and serving.
var habits = map[string]func(h *application){
	"unsets a secret":        func(*application) { secret(); os.Unsetenv("SECRET") },
	"empties a secret":       func(*application) { secret(); os.Setenv("SECRET", "") },
	"clears its environment": func(*application) { secret(); os.Clearenv() },
	"loads an env file": func(h *application) {
		if os.Getenv("SETTING") == "" {
			os.Setenv("SETTING", read("setting"))
		}
		h.value = os.Getenv("SETTING")
	},
	"counts in a variable": func(h *application) {
		h.value = os.Getenv("SETTING") + "I"
		os.Setenv("SETTING", h.value)
	},
	"takes activated sockets itself": func(*application) {
		if os.Getenv("LISTEN_FDS") != "" {
			must(errors.Join(syscall.Close(3), os.Unsetenv("LISTEN_FDS"), os.Unsetenv("LISTEN_PID")))
		}
	},
	"hides its arguments": func(*application) { os.Args[1] = "--password=***" },
	"changes its directory": func(h *application) {
		h.Dir = absolute("app-upgrades")
		h.Keys = []string{"../release.pub"}
		must(os.Chdir("data"))
		syscall.Umask(0o077)
	},
	"sets its umask":  func(*application) { syscall.Umask(0o077) },
	"profiles itself": func(*application) { must(pprof.StartCPUProfile(io.Discard)) },
	"sets an alarm": func(*application) {
		_, err := unix.Setitimer(unix.ItimerReal, unix.MakeItimerval(0, time.Hour))
		must(err)
	},
	"logs to a file": func(*application) {
		f, err := os.OpenFile("app.log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		must(errors.Join(err, unix.Dup2(int(f.Fd()), 1), unix.Dup2(int(f.Fd()), 2), os.Stdin.Close()))
	},
	"locks a PID file": func(h *application) {
		must(h.Boot())
		f, err := os.Create("app.pid")
		must(errors.Join(err, syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)))
		fmt.Fprintln(f, os.Getpid())
		h.Upgrade.Stop = func(context.Context) error { return f.Close() }
	},
	"releases its lock": func(h *application) {
		must(h.Boot())
		f, err := os.Create("app.pid")
		lock := func(how int) func(context.Context) error {
			return func(context.Context) error { return syscall.Flock(int(f.Fd()), how|syscall.LOCK_NB) }
		}
		must(errors.Join(err, lock(syscall.LOCK_EX)(context.Background())))
		h.Upgrade.Stop = lock(syscall.LOCK_UN)
		if h.HandOver != nil {
			h.HandOver.Release = lock(syscall.LOCK_UN)
			h.HandOver.Reacquire = lock(syscall.LOCK_EX)
		}
	},
	"drops root": func(h *application) {
		must(h.Boot())
		dropRoot()
	},
	"leaves the home of root": func(h *application) {
		must(os.Chdir(filepath.Dir(executable())))
		dropRoot()
	},

	"reads its address from a file": func(h *application) { h.srv.Addr = read("setting") },
	"removes its socket file": func(h *application) {
		os.Remove("app.sock")
		serveUnix(h)
	},
	"leaves its socket file": serveUnix,
	"serves TLS": func(h *application) {
		h.serve = func() error { return h.ListenAndServeTLS(h.srv, "cert.pem", "key.pem") }
	},
	"has administrators": func(h *application) {
		h.Admin = func(*http.Request) error { return errors.New("administrators only") }
	},
	"checks its settings": func(h *application) {
		load := func(context.Context) error { _, err := strconv.Atoi(read("setting")); return err }
		must(load(context.Background()))
		h.Upgrade.Startable = load
	},

	"shuts down in Stop": func(h *application) { h.Upgrade.Stop = h.srv.Shutdown },
	"shuts down when it drains": func(h *application) {
		must(h.Boot())
		go func() {
			<-h.Sockets.Draining()
			h.srv.Shutdown(context.Background())
		}()
	},
	"shuts down at SIGUSR1": func(h *application) {
		c := make(chan os.Signal, 1)
		signal.Notify(c, syscall.SIGUSR1)
		go func() {
			<-c
			h.srv.Shutdown(context.Background())
		}()
	},

	"runs commands": func(*application) {
		go func() {
			for {
				must(exec.Command("sleep", "0.4").Run())
			}
		}()
	},
	"ends its worker in Stop": func(h *application) {
		worker := startWorker(h)
		h.Upgrade.Stop = func(context.Context) error { worker.Process.Kill(); worker.Wait(); return nil }
	},
	"leaves its worker running": func(h *application) { startWorker(h) },
	"reaps every child":         func(*application) { signal.Ignore(syscall.SIGCHLD) },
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

func executable() string {
	path, err := os.Executable()
	must(err)
	return path
}

const nobody = 65534

func dropRoot() {
	if os.Getuid() == 0 {
		must(errors.Join(syscall.Setgid(nobody), syscall.Setuid(nobody)))
	}
}

func serveUnix(h *application) {
	must(h.Boot())
	l, err := h.Sockets.Listen(context.Background(), "unix", "app.sock")
	must(err)
	h.serve = func() error { return h.Serve(context.Background(), h.srv, l) }
}

func startWorker(h *application) *exec.Cmd {
	worker := exec.Command("sleep", "600")
	must(worker.Start())
	h.value = strconv.Itoa(worker.Process.Pid)
	return worker
}
