package main

import (
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/internal/testsupport/certtest"
)

func TestStartableVerifiesUsages(t *testing.T) {
	dir := t.TempDir()
	ca, err := democerts.New()
	if err == nil {
		err = ca.Write(dir, "m1")
	}
	if err != nil {
		t.Fatal(err)
	}
	s := &server{
		id: "m1", dir: dir, listen: "127.0.0.1:8092", listenPeers: "127.0.0.1:8093",
		memberTexts: []string{"m1=127.0.0.1:8093,https://127.0.0.1:8092"},
		restart:     restarts[0], allowUnsigned: true, log: hclog.NewNullLogger(),
	}
	s.ca, s.cert, s.key = filepath.Join(dir, democerts.CAFile), filepath.Join(dir, democerts.CertFile), filepath.Join(dir, democerts.KeyFile)
	certtest.NeedsBothUsages(t, s.ca, s.cert, s.key, func() error { return s.startable()(t.Context()) })
}
