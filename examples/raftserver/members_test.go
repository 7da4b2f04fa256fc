package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/hashicorp/raft"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode/democerts"
	"github.com/leaderlast/leaderlast/internal/testsupport/texttest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

func TestMembers(t *testing.T) {
	ms, err := parseMembers([]string{"m1=h1:1,https://h1:2/", "m2=h2:1,https://h2:2"})
	if err != nil {
		t.Fatal(err)
	}
	if got := ms.urls("m2"); !slices.Equal(got, []string{"https://h2:2", "https://h1:2"}) {
		t.Errorf("urls %q", got)
	}
	if got := ms.servers(); len(got) != 2 || got[0] != (raft.Server{ID: "m1", Address: "h1:1"}) {
		t.Errorf("servers %+v", got)
	}
	if ms.apiURL(raft.Server{ID: "m1"}) != "https://h1:2" || ms.apiURL(raft.Server{ID: "m3"}) != "" || ms.peer("m2") != "h2:1" {
		t.Error("a member is not where it is")
	}
	for name, saved := range texttest.Saved(t, "m1=h1:1,https://h1:2") {
		if strings.HasPrefix(saved, "\ufeff") || !utf8.ValidString(saved) {
			continue // only files have a byte-order mark
		}
		if got, err := parseMembers([]string{saved}); err != nil || got[0] != ms[0] {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
	for want, bad := range map[string][]string{
		"no --member":            nil,
		"is not id=host:port":    {"m1"},
		"such as m1=127.0.0.1":   {"m1=h:1"},
		"m1=127.0.0.1:9101,http": {"=h:1,https://u"},
		"is not id=host:port,":   {"m1=,https://u"},
		"m1=127.0.0.1:9101":      {"m1=h:1,"},
		"a member m1 already":    {"m1=h:1,https://u", "m1=h:2,https://v"},
		"m1 has this address":    {"m1=h:1,https://u", "m2=h:1,https://v"},
		"write https://u:2":      {"m1=h:1,u:2"},
		"write https://v:2":      {"m1=h:1,http://v:2"},
		"write h:1":              {"m1=https://h:1,https://u"},
		"write --member m1=h:1,https://u:1 --member m2=h:2,https://u:2,later": {"m1=h:1,https://u:1,m2=h:2,https://u:2,later"},
		"write --member m1=h:1,https://u:1 --member m2=h:2,https://u:2":       {"m1=h:1,https://u:1\nm2=h:2,https://u:2\n"},
	} {
		if _, err := parseMembers(bad); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: want %q, have %v", bad, want, err)
		}
	}
}

// A member whose settings would keep it from the others does not start.
func TestWrongSettings(t *testing.T) {
	own, other := t.TempDir(), t.TempDir()
	for _, dir := range []string{own, other} {
		authority, err := democerts.New()
		if err != nil {
			t.Fatal(err)
		}
		if err := authority.Write(dir, "m1"); err != nil {
			t.Fatal(err)
		}
	}
	file := func(dir, name string) string { return filepath.Join(dir, name) }
	for want, change := range map[string]func(*server){
		"":                               func(*server) {},
		"did not sign":                   func(s *server) { s.ca = file(other, democerts.CAFile) },
		"another port":                   func(s *server) { s.listen = "127.0.0.1:9112" },
		"(--listen-peers)":               func(s *server) { s.listenPeers = "127.0.0.1:9111" },
		"write 127.0.0.1:9111, or":       func(s *server) { s.listen = "9111" },
		`m2 is not in the --member list`: func(s *server) { s.id = "m2" },
		"--tls-cert":                     func(s *server) { s.cert = "" },
		"failed to find certificate":     func(s *server) { s.cert = s.key },
		"write https://127.0.0.1:9":      func(s *server) { s.memberTexts = []string{"m1=127.0.0.1:9101,127.0.0.1:9111"} },
	} {
		s := &server{id: "m1", memberTexts: []string{"m1=127.0.0.1:9101,https://127.0.0.1:9111"},
			allowUnsigned: true, restart: "exec",
			listen: "127.0.0.1:9111", listenPeers: "127.0.0.1:9101", dir: filepath.Join(t.TempDir(), "data"),
			ca: file(own, democerts.CAFile), cert: file(own, democerts.CertFile), key: file(own, democerts.KeyFile)}
		change(s)
		err := s.open()
		if want == "" {
			if err != nil {
				t.Errorf("good settings: %v", err)
			}
			continue
		}
		if err == nil || !strings.Contains(err.Error(), want) || upgradecmd.ExitCode(err) != upgradecmd.CodeUsage {
			t.Errorf("want %q, have %v, exit status %d", want, err, upgradecmd.ExitCode(err))
		}
	}
}
