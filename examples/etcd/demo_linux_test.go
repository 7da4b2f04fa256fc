package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/examples/internal/showtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// runDemo runs the demo, which checks versions, replicas and status, and expects the texts in its output. The members
// keep running. Its callers are not parallel, to leave the processors to one cluster.
func runDemo(t *testing.T, fault string, texts ...string) *demo {
	if testing.Short() {
		t.Skip("runs servers")
	}
	out := showtest.NewOutput(t)
	d := newDemo()
	d.fault = fault
	d.Out = out
	d.Dir = t.TempDir()
	d.Binary = filepath.Join(d.Dir, d.Product)
	d.Link = func(path string, values ...string) error {
		builds.Write(t, path, strings.TrimPrefix(values[0], "main.version="), values[1:]...)
		return nil
	}
	story, err := d.tell()
	check(t, err)
	t.Cleanup(func() {
		t.Log(out.Text())
		for _, n := range d.nodes {
			if t.Failed() && n.process != nil {
				t.Logf("%s:\n%s", n.id, n.process.LastLog())
			}
		}
		d.stop()
	})
	ctx, cancel := context.WithTimeout(t.Context(), 2*showtest.Patience)
	defer cancel()
	check(t, show.RunSteps(ctx, slices.Concat(story.Setup, story.Steps)...))
	for _, text := range texts {
		if !strings.Contains(out.Text(), text) {
			t.Errorf("the output lacks %q", text)
		}
	}
	return d
}

func TestUpgrade(t *testing.T) {
	// On a busy machine, a leadership transfer can time out, and with it one write of each client.
	d := runDemo(t, "")
	if failed := len(d.load.Stop().Failures); d.status.Status != "finished" || failed > len(d.nodes) {
		t.Errorf("the run is %s, and %d writes failed", d.status.Status, failed)
	}
}

func TestBadLeader(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	runDemo(t, faultLeading, "failed as the leader")
}

func TestBadReplica(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	d, ctx := runDemo(t, faultApply, "has computed another state", "upgrade repaired"), t.Context()

	// The repair in docs/guides/runbook.md.
	i := slices.IndexFunc(d.status.Members, func(m api.StatusMember) bool { return m.Damaged != "" })
	damaged := d.nodes[i]
	damaged.process.Stop()
	check(t, os.RemoveAll(filepath.Join(damaged.dir, "etcd")))
	healthy, err := parseFlags(d.nodes[(i+1)%3].args)
	check(t, err)
	config, err := healthy.tls.ClientConfig()
	check(t, err)
	admin, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + healthy.adminAddr}, TLS: config})
	check(t, err)
	defer admin.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	list, err := admin.MemberList(ctx)
	check(t, err)
	for _, m := range list.Members {
		if m.Name == damaged.id {
			eventually(t, func() error { _, err := admin.MemberRemove(ctx, m.ID); return err })
			eventually(t, func() error { _, err := admin.MemberAdd(ctx, m.PeerURLs); return err })
		}
	}
	damaged.args = append(damaged.args, "-join")
	check(t, damaged.start())
	check(t, d.awaitAll(ctx, demoOld))
	there := show.Scene{Out: d.Out, Dir: damaged.dir, Binary: damaged.binary()}
	check(t, there.Command(ctx, "upgrade", "repaired"))
	d.fault = ""
	eventually(t, func() error {
		if check(t, d.awaitAll(ctx, demoOld)); d.status.Members[i].Damaged != "" {
			return fmt.Errorf("%s is still damaged", damaged.id)
		}
		return nil
	})
	check(t, d.verify(ctx))
}
