package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
)

// A server is a shop process, with a directory that represents its machine.
type server struct {
	rehearsal
	dir, addr, database, zone string

	process *show.Process // the most recently started process
}

// fresh uses a new connection for each request. net/http may resend a request on a reused connection, which would hide
// a failure.
var fresh = show.Client(true, nil)

func (s *server) binary() string   { return filepath.Join(s.dir, "shop") }
func (s *server) upgrades() string { return filepath.Join(s.dir, "shop-upgrades") }
func (s *server) log() string      { return filepath.Join(s.dir, "shop.log") }

// install copies the binary and the release key into the server's directory.
func (s *server) install(binary, key string) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	return errors.Join(show.CopyFile(binary, s.binary()), show.CopyFile(key, filepath.Join(s.dir, "release.pub")))
}

// environment returns the entries that configure the server.
func (s *server) environment() []string {
	settings, _ := json.Marshal(s.rehearsal) // cannot fail for its types
	return []string{
		"SHOP_ADDR=" + s.addr,
		"SHOP_DIR=" + s.upgrades(),
		"DATABASE_URL=" + s.database,
		"ZONE=" + s.zone,
		rehearsalVariable + "=" + string(settings),
	}
}

// start starts the installed binary, without waiting until it serves.
func (s *server) start() error {
	cmd := exec.Command(s.binary())
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), s.environment()...)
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
