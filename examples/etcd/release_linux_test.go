package main

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradetest"
)

func TestRehearse(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	if testing.Short() {
		t.Skip("runs servers")
	}
	client, acknowledged := show.Client(true, nil), load{written: map[string]string{}}
	put := func(ctx context.Context, addr, key string) error {
		return (&show.Caller{URL: "http://" + addr}).Call(ctx, client, http.MethodPut, "/"+key, key, nil)
	}
	upgradetest.Rehearse(t, upgradetest.Rehearsal{
		Old: builds.Binary(t, "1.0.0"), New: builds.Binary(t, "1.1.0"), Members: 3,
		Args: []string{
			"-id={member}", "-http={addr}", "-upgrade-addr={host}:7081", "-members={peers:{member}={host}:2380}",
			"-ca={certs}/ca.pem", "-cert={certs}/member.pem", "-key={certs}/member.key",
			"-min-healthy=1s", "-election-timeout=3s",
		},
		Env:     []string{"ETCDKV_DIR=data/upgrades"},
		Files:   map[string]string{"release.pub": "{key}"},
		Request: func(ctx context.Context, addr string) error { return put(ctx, addr, "load") },
		Check: func(ctx context.Context, step upgradetest.Step) error {
			member := node{api: show.Caller{URL: "http://" + step.Addr}}
			if got, err := member.values(ctx); err != nil || acknowledged.wrong(got) > 0 {
				return fmt.Errorf("it has %v, want %v (error: %v)", got, acknowledged.written, err)
			}
			key := fmt.Sprint(len(acknowledged.written))
			err := put(ctx, step.Addr, key)
			if err == nil {
				acknowledged.written[key] = key
			}
			return err
		},
	})
}
