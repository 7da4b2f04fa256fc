package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
)

const (
	demoPackage = "github.com/leaderlast/leaderlast/examples/tftp"
	demoFile    = "boot.img"
	demoClients = 4
)

// A demo upgrades a server, which is a process of its own, while clients fetch a file from it.
type demo struct {
	show.Scene
	addr  *net.UDPAddr
	image []byte // the content of demoFile
}

func runDemo() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	dir, err := os.MkdirTemp("", "tftpd-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	d := &demo{Scene: show.Scene{
		Out:    os.Stdout,
		Dir:    dir,
		Binary: filepath.Join(dir, "installed", "tftpd"),
		Env:    []string{"TFTPD_DIR=" + filepath.Join(dir, "upgrades")},
	}}
	err = d.prepare(ctx)
	if err == nil {
		err = d.upgrade(ctx)
	}

	show.AwaitInterrupt(ctx, err)
	if ctx.Err() != nil {
		return errors.New("demo: interrupted; everything it started has ended and its files are gone")
	}
	return err
}

// prepare makes the two versions, the signed archive of the new one, and the file to serve.
func (d *demo) prepare(ctx context.Context) error {
	begin := time.Now()
	next := filepath.Join(d.Dir, "build", "bin", runtime.GOOS, runtime.GOARCH, "tftpd")
	for version, path := range map[string]string{"1.0.0": d.Binary, "1.1.0": next} {
		if err := d.Build(ctx, path, demoPackage, "main.version="+version); err != nil {
			return err
		}
	}
	d.Say("✓", "built     tftpd 1.0.0 and 1.1.0 from source in %s", show.Took(begin))

	for _, line := range []string{
		"upgrade keygen --no-password --out release",
		"upgrade pack --version 1.1.0 --counter 2 --out tftpd-1.1.0.zip build",
		"upgrade sign --key release.key tftpd-1.1.0.zip",
	} {
		if err := d.Command(ctx, strings.Fields(line)...); err != nil {
			return err
		}
	}

	d.image = make([]byte, 50_000)
	rand.Read(d.image)
	files := filepath.Join(d.Dir, "files")
	return errors.Join(os.Mkdir(files, 0o755), os.WriteFile(filepath.Join(files, demoFile), d.image, 0o644))
}

// start runs the old version on a free port of loopback, and waits until it serves.
func (d *demo) start(ctx context.Context) (*show.Process, error) {
	free, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, err
	}
	d.addr = free.LocalAddr().(*net.UDPAddr)
	free.Close()

	cmd := exec.Command(d.Binary, "-listen", d.addr.String(), "-min-healthy", "2s")
	cmd.Dir = d.Dir
	cmd.Env = append(os.Environ(), d.Env...)
	server, err := show.Start(cmd, filepath.Join(d.Dir, "tftpd.log"))
	if err != nil {
		return nil, err
	}

	return server, server.Await(ctx, 30*time.Second, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := fetch(ctx, d.addr, demoFile, "octet", 0)
		return err
	})
}

func (d *demo) upgrade(ctx context.Context) error {
	server, err := d.start(ctx)
	if server != nil {
		defer server.Stop()
	}
	if err != nil {
		return err
	}

	fmt.Fprintln(d.Out)
	d.Say("✓", "serving   tftpd 1.0.0, pid %d, UDP %v", server.PID, d.addr)
	d.Say("✓", "fetching  %d slow clients get %s over and over, and never repeat a request", demoClients, demoFile)

	slow := func() ([]byte, error) { return fetch(ctx, d.addr, demoFile, "octet", 3*time.Millisecond) }
	clients := startLoad(d.image, slices.Repeat([]func() ([]byte, error){slow}, demoClients)...)
	upgradeErr := d.Command(ctx, "upgrade", "./tftpd-1.1.0.zip")
	if err := errors.Join(upgradeErr, clients.stop()); err != nil {
		return fmt.Errorf("%w\nthe log of the server:\n%s", err, server.LastLog())
	}

	fmt.Fprintln(d.Out)
	d.Say("✓", "upgraded  during transfers: all %d files have arrived whole, and no request was lost", clients.whole.Load())
	return nil
}
