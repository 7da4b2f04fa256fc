package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/freeport"
)

// A node is a member on loopback, with a directory that stands for its machine.
type node struct {
	id, dir string
	args    []string
	api     show.Caller
	process *show.Process
}

// planNodes writes a certificate into dir, and returns the command lines of three members.
func planNodes(dir string, free func() string) (nodes []*node, err error) {
	hosts := []net.IP{net.IPv4(127, 0, 0, 1)} // etcd also checks the address that a peer connects from
	addr := func() string {
		a := free()
		host, _, _ := net.SplitHostPort(a)
		hosts = append(hosts, net.ParseIP(host))
		return a
	}
	ids := []string{"m1", "m2", "m3"}
	var members []string
	for _, id := range ids {
		members = append(members, id+"="+addr())
	}
	cert, key := filepath.Join(dir, "member.pem"), filepath.Join(dir, "member.key")
	for _, id := range ids {
		home, clients := filepath.Join(dir, id), addr()
		nodes = append(nodes, &node{id: id, dir: home, api: show.Caller{URL: "http://" + clients}, args: []string{
			"-id", id, "-dir", home, "-members", strings.Join(members, ","), "-http", clients, "-upgrade-addr", addr(),
			"-admin-addr", addr(), "-ca", cert, "-cert", cert, "-key", key,
			"-release-key", filepath.Join(dir, "release.pub"),
			"-min-healthy", "2s", "-election-timeout", "3s", // the members share one machine, which may be busy
			"-log-level", "panic", // etcd logs errors at every clean stop
		}})
	}
	return nodes, writeCertificate(cert, key, hosts)
}

func (n *node) binary() string { return filepath.Join(n.dir, "etcdkv") }

func (n *node) start() (err error) {
	n.process, err = show.Start(exec.Command(n.binary(), n.args...), filepath.Join(n.dir, "etcdkv.log"))
	return err
}

// values returns the content of its replica.
func (n *node) values(ctx context.Context) (all map[string]string, err error) {
	err = n.api.Call(ctx, show.Client(true, nil), http.MethodGet, "/", "", &all)
	return all, err
}

// writeCertificate writes one self-signed certificate for all members, which is also their CA.
func writeCertificate(certFile, keyFile string, hosts []net.IP) error {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "etcdkv demo"}, IPAddresses: hosts,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, public, private)
	key, keyErr := x509.MarshalPKCS8PrivateKey(private)
	return errors.Join(certErr, keyErr,
		os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o600),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
}

// freeAddresses returns a source of unused addresses. Their ports are below those of outgoing connections, one of
// which could take etcd's port during a restart. If none is free, the member reports that when it starts.
func freeAddresses() func() string {
	port := 10_000 + mathrand.IntN(9_000)
	return func() (addr string) {
		for range 100 {
			port++
			addr = fmt.Sprint("127.0.0.1:", port)
			if l, err := net.Listen("tcp", addr); err == nil && freeport.Release(l) == nil {
				break
			}
		}
		return addr
	}
}
