package main

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/localca"
)

// A node is a member on loopback, with a directory that stands for its machine.
type node struct {
	id, dir string
	args    []string
	api     show.Caller
	process *show.Process
}

// planNodes writes a certificate into dir, and returns the command lines of three members.
func planNodes(dir string) (nodes []*node, err error) {
	ids := []string{"m1", "m2", "m3"}
	free, err := show.FreeAddresses(4 * len(ids))
	if err != nil {
		return nil, err
	}
	var hosts []net.IP // localca adds 127.0.0.1, which etcd checks as the address that a peer connects from
	addr := func() string {
		a := free[0]
		free = free[1:]
		host, _, _ := net.SplitHostPort(a)
		hosts = append(hosts, net.ParseIP(host))
		return a
	}
	var members []string
	for _, id := range ids {
		members = append(members, id+"="+addr())
	}
	ca := filepath.Join(dir, "ca.pem")
	cert := filepath.Join(dir, "member.pem")
	key := filepath.Join(dir, "member.key")
	for _, id := range ids {
		home := filepath.Join(dir, id)
		clients := addr()
		nodes = append(nodes, &node{id: id, dir: home, api: show.Caller{URL: "http://" + clients}, args: []string{
			"-id", id, "-dir", home, "-members", strings.Join(members, ","), "-http", clients, "-upgrade-addr", addr(),
			"-admin-addr", addr(), "-ca", ca, "-cert", cert, "-key", key,
			"-release-key", filepath.Join(dir, "release.pub"),
			"-min-healthy", "2s", "-election-timeout", "3s", // the members share one machine, which may be busy
			"-log-level", "panic", // etcd logs errors at every clean stop
		}})
	}
	return nodes, writeCertificate(ca, cert, key, hosts)
}

func (n *node) binary() string { return filepath.Join(n.dir, "etcdkv") }

func (n *node) start() (err error) {
	n.process, err = show.Start(exec.Command(n.binary(), n.args...), filepath.Join(n.dir, "etcdkv.log"))
	return err
}

// values returns the content of the node's replica.
func (n *node) values(ctx context.Context) (all map[string]string, err error) {
	err = n.api.Call(ctx, show.Client(true, nil), http.MethodGet, "/", "", &all)
	return all, err
}

// writeCertificate writes one certificate for all members.
func writeCertificate(caFile, certFile, keyFile string, hosts []net.IP) error {
	ca, err := localca.New()
	if err != nil {
		return err
	}
	cert, key, err := ca.Issue("etcdkv demo", nil, hosts)
	return errors.Join(err,
		os.WriteFile(caFile, ca.PEM(), 0o600), os.WriteFile(certFile, cert, 0o600), os.WriteFile(keyFile, key, 0o600))
}
