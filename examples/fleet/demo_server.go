package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// A server is a shop process, with a directory that represents its machine.
type server struct {
	rehearsal
	dir, addr, database, zone string
	env                       []string // additional environment variables

	process *show.Process // the most recently started process
}

// fresh uses a new connection for each request. net/http may resend a request on a reused connection, which would hide
// a failure.
var fresh = show.Client(true, nil)

func (s *server) binary() string   { return filepath.Join(s.dir, "shop") }
func (s *server) upgrades() string { return filepath.Join(s.dir, "shop-upgrades") }
func (s *server) log() string      { return filepath.Join(s.dir, "shop.log") }

// mark returns an environment entry that only the processes of this server have.
func (s *server) mark() string { return "SHOP_ADDR=" + s.addr }

// install copies the binary and the release key into the server's directory.
func (s *server) install(binary, key string) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	return errors.Join(copyFile(binary, s.binary(), 0o755), copyFile(key, filepath.Join(s.dir, "release.pub"), 0o644))
}

// start starts the installed binary, without waiting until it serves.
func (s *server) start() error {
	settings, err := json.Marshal(s.rehearsal)
	if err != nil {
		return err
	}
	cmd := exec.Command(s.binary())
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), s.mark(), "SHOP_DIR="+s.upgrades(), "DATABASE_URL="+s.database, "ZONE="+s.zone,
		rehearsalVariable+"="+string(settings))
	cmd.Env = append(cmd.Env, s.env...)
	process, err := show.Start(cmd, s.log())
	if err == nil {
		s.process = process
	}
	return err
}

// health returns nil if the server passes the load balancer's health check.
func (s *server) health(ctx context.Context) error {
	_, err := call(ctx, http.MethodGet, "http://"+s.addr+"/healthz")
	return err
}

// version returns the version that the running server reports.
func (s *server) version(ctx context.Context) (string, error) {
	return call(ctx, http.MethodGet, "http://"+s.addr+"/version")
}

// status fetches the upgrade status through the server's Unix socket, as "shop upgrade status" does.
func (s *server) status(ctx context.Context) (upgrade.Status, error) {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(s.upgrades(), "socket"))
	}
	client, err := httpapi.NewClient(httpapi.ClientConfig{Servers: []string{"http://shop"}, OnlyServers: true,
		HTTP: &http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}})
	if err != nil {
		return upgrade.Status{}, err
	}
	return client.Status(ctx)
}

// call makes one request. An answer other than 200 is a *show.StatusError.
func call(ctx context.Context, method, url string) (string, error) {
	r, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return "", err
	}
	res, err := fresh.Do(r)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	text := strings.TrimSpace(string(body))
	if err == nil && res.StatusCode != http.StatusOK {
		err = &show.StatusError{Method: method, Path: url, Status: res.Status, Code: res.StatusCode, Body: text}
	}
	return text, err
}

// await polls done until it returns nil. After limit it returns the last error.
func await(ctx context.Context, limit time.Duration, done func() error) error {
	for end := time.Now().Add(limit); ; {
		err := done()
		if err == nil {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("after %v: %w", limit, err)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(250 * time.Millisecond):
		}
	}
}

// copyFile copies a file. It blocks forks meanwhile, because a child would inherit the open file, and a binary that is
// open for writing cannot be executed (golang/go#22315).
func copyFile(from, to string, mode os.FileMode) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	r, err := os.Open(from)
	if err != nil {
		return err
	}
	defer r.Close()
	w, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, r)
	return errors.Join(err, w.Close())
}
