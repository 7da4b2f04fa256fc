package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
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
	addr   *net.UDPAddr
	image  []byte // the content of demoFile
	server *show.Process
}

func init() {
	d := &demo{Scene: show.Scene{Product: "tftpd", InstallDir: "installed"}}
	show.RunIfAsked(d.Product, d.NewCommand("Build two versions, and upgrade the first during transfers", "", d.tell))
}

func (d *demo) tell() (show.Story, error) {
	stop := func() {
		if d.server != nil {
			d.server.Stop()
		}
	}
	return show.Story{
		Setup:   []show.Step{d.prepare},
		Steps:   []show.Step{d.start, d.upgrade},
		Stop:    stop,
		Summary: new(show.Outcome),
	}, nil
}

// prepare makes the two versions, the signed archive of the new one, and the file to serve.
func (d *demo) prepare(ctx context.Context) error {
	begin := time.Now()
	if err := d.BuildVersions(ctx, d.Product, demoPackage); err != nil {
		return err
	}
	d.Say("✓", "built     tftpd 1.0.0 and 1.1.0 from source in %s", show.Took(begin))

	if err := d.Sign(ctx, d.Command); err != nil {
		return err
	}

	d.image = make([]byte, 50_000)
	rand.Read(d.image)
	files := filepath.Join(d.Dir, "files")
	return errors.Join(os.Mkdir(files, 0o755), os.WriteFile(filepath.Join(files, demoFile), d.image, 0o644))
}

// start runs the old version on a free port of loopback, and waits until it serves.
func (d *demo) start(ctx context.Context) error {
	d.Env = []string{"TFTPD_DIR=" + filepath.Join(d.Dir, "upgrades")}
	free, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return err
	}
	d.addr = free.LocalAddr().(*net.UDPAddr)
	free.Close()

	cmd := exec.Command(d.Binary, "-listen", d.addr.String(), "-min-healthy", "2s")
	cmd.Dir = d.Dir
	cmd.Env = append(os.Environ(), d.Env...)
	d.server, err = show.Start(cmd, filepath.Join(d.Dir, "tftpd.log"))
	if err != nil {
		return err
	}

	return d.server.Await(ctx, 30*time.Second, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := fetch(ctx, d.addr, demoFile, "octet", 0)
		return err
	})
}

func (d *demo) upgrade(ctx context.Context) error {
	fmt.Fprintln(d.Out)
	d.Say("✓", "serving   tftpd 1.0.0, pid %d, UDP %v", d.server.PID, d.addr)
	d.Say("✓", "fetching  %d slow clients get %s over and over, and never repeat a request", demoClients, demoFile)

	slow := func() ([]byte, error) { return fetch(ctx, d.addr, demoFile, "octet", 3*time.Millisecond) }
	clients := startLoad(ctx, d.image, slices.Repeat([]func() ([]byte, error){slow}, demoClients)...)
	err := d.Command(ctx, "upgrade", d.Archive())
	seen := clients.Stop()
	if err == nil && len(seen.Failures) > 0 {
		err = seen.Failures[0]
	}
	if err != nil {
		return fmt.Errorf("%w\nthe log of the server:\n%s", err, d.server.LastLog())
	}

	fmt.Fprintln(d.Out)
	d.Say("✓", "upgraded  during transfers: all %d files have arrived whole, and no request was lost", seen.Sent)
	return nil
}
