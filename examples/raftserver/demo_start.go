package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/examples/internal/web"
)

// start runs the old version as a cluster, and waits until it has a leader and
// every member serves.
func (d *demo) start(ctx context.Context) error {
	begin := time.Now()
	d.Env = []string{"RAFTKVD_DATA=" + filepath.Join(d.Dir, "m1", "data")}
	memberFlags, err := d.installAll()
	if err != nil {
		return err
	}

	// Start all members before waiting for any, since they need a quorum.
	for _, n := range d.nodes {
		n.args = slices.Concat(n.args, memberFlags, d.memberArgs)
		n.env = d.memberEnv
		n.onRestart = func(restarts int) { d.printRestart(n, restarts) }
		if err := n.start(); err != nil {
			return err
		}
	}
	for _, n := range d.nodes {
		if err := n.awaitServing(ctx); err != nil {
			return err
		}
	}
	d.sum.StartUp = ms(time.Since(begin))

	var names []string
	for _, n := range d.nodes {
		d.sum.Members = append(d.sum.Members, memberSummary{ID: n.id, URL: n.url})
		names = append(names, n.id)
	}
	d.Say("✓", "serving   %s %s on %s", product, demoOld, strings.Join(names, " "))
	return nil
}

// installAll installs every member, and adds it to d.nodes. It returns the --member flags that list them.
func (d *demo) installAll() (memberFlags []string, err error) {
	authority, err := democerts.New()
	if err != nil {
		return nil, err
	}
	addrs, err := show.FreeAddresses(2 * d.size)
	if err != nil {
		return nil, err
	}

	// All members know the same users.
	accounts := filepath.Join(d.Dir, "accounts")
	if err := os.Mkdir(accounts, 0o700); err != nil {
		return nil, err
	}
	if _, err := web.Open(accounts); err != nil {
		return nil, err
	}

	for i := range d.size {
		peerAddr := addrs[2*i]
		clientAddr := addrs[2*i+1]
		m := member{id: fmt.Sprintf("m%d", i+1), peer: peerAddr, url: "https://" + clientAddr}
		n, err := d.install(m, clientAddr, accounts, authority)
		if err != nil {
			return nil, err
		}
		d.nodes = append(d.nodes, n)
		memberFlags = append(memberFlags, "--member", fmt.Sprintf("%s=%s,%s", m.id, m.peer, m.url))
	}
	return memberFlags, nil
}

// recordInitialState starts observing the cluster, and records each member's version, process and digest before the
// upgrade.
func (d *demo) recordInitialState(ctx context.Context) error {
	polled := d.nodes
	if d.broken == breakErrors {
		polled = nil // polls for the leader would count as successful requests
	}
	d.watch = startWatch(ctx, polled)
	for _, n := range d.nodes {
		i, err := n.info(ctx, n.fresh)
		if err != nil {
			return err
		}
		digest, err := show.FileDigest(n.binary)
		if err != nil {
			return err
		}
		m := d.sum.member(n.id)
		m.VersionBefore = i.Version
		m.PIDBefore = i.PID
		m.bootBefore = i.Boot
		m.DigestBefore = digest
		d.sum.LeaderBefore = i.Leader
	}
	return d.awaitHealthy(ctx)
}

// awaitHealthy waits up to a minute until the status shows all members as healthy, which takes a moment after their
// start.
func (d *demo) awaitHealthy(ctx context.Context) error {
	client, err := d.newClient()
	if err != nil {
		return err
	}
	return show.Await(ctx, time.Minute, 20*time.Millisecond, func() error {
		s, err := client.Status(ctx)
		for _, m := range s.Members {
			if !m.Healthy {
				return fmt.Errorf("%s of the new cluster is unhealthy", m.ID)
			}
		}
		return err
	})
}

// install creates a member's directory, with its certificate, accounts and its own copy of the binary. It returns the
// node without starting it.
func (d *demo) install(m member, listen, accounts string, authority *democerts.Authority) (*node, error) {
	dir := filepath.Join(d.Dir, m.id)
	data := filepath.Join(dir, "data")
	if err := os.MkdirAll(data, 0o700); err != nil {
		return nil, err
	}

	host, _, err := net.SplitHostPort(listen)
	if err != nil {
		return nil, err
	}
	authority.Addresses = []net.IP{net.ParseIP(host)}
	if err := authority.Write(dir, raft.ServerID(m.id)); err != nil {
		return nil, err
	}

	for from, to := range map[string]string{
		d.Binary:                             filepath.Join(dir, product),
		filepath.Join(accounts, "users"):     filepath.Join(data, "users"),
		filepath.Join(accounts, "token.key"): filepath.Join(data, "token.key"),
		filepath.Join(dir, democerts.CAFile): filepath.Join(data, "server.crt"),
	} {
		if err := show.CopyFile(from, to); err != nil {
			return nil, err
		}
	}

	n := &node{member: m, dir: dir, binary: filepath.Join(dir, product)}
	n.args = []string{
		"serve",
		"--id", m.id,
		"--data", data,
		"--listen", listen,
		"--listen-peers", m.peer,
		"--tls-ca", filepath.Join(dir, democerts.CAFile),
		"--tls-cert", filepath.Join(dir, democerts.CertFile),
		"--tls-key", filepath.Join(dir, democerts.KeyFile),
		"--upgrade-key", filepath.Join(d.Dir, "release.pub"),
		"--min-healthy", d.minHealthy.String(),
		"--member-timeout", d.memberTimeout.String(),
		"--restart-lease", "5s",
		"--supervised", // by the demo
	}
	n.fresh = show.Client(true, web.Trust(data))
	n.kept = show.Client(false, web.Trust(data))
	n.caller, err = show.CallerAt(m.url, data)
	return n, err
}
