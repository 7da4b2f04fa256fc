package upgrade_test

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
)

// plain returns an archive as zip and sha256sum make it: without manifest.json, and so without a version or counter.
func plain(t *testing.T, binary string) []byte {
	t.Helper()
	files := map[string]string{"bin/" + guard.Goos + "/" + guard.Goarch + "/kvd": binary, "tools/install.sh": "#!/bin/sh\n"}
	sums := ""
	for name, content := range files {
		sums += fmt.Sprintf("%x  ./%s\n", sha256.Sum256([]byte(content)), name)
	}
	files["sha256sums"] = sums
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	for name, content := range files {
		w, err := z.Create(name)
		if err == nil {
			_, err = w.Write([]byte(content))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// missingVersion matches messages in which a version is blank.
var missingVersion = regexp.MustCompile(`kvd  |-> [,;]|-> $|into $|runs $| {2}on `)

// An archive without manifest.json is signed, installed and rolled back like any other. Messages name the version that
// the new binary reported.
func TestPlainArchive(t *testing.T) {
	key, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	for _, members := range []string{"m1", "m1 m2 m3"} {
		InBubble(t, members, func(t *testing.T) {
			signed, b := &bytes.Buffer{}, plain(t, Script("1.1.0"))
			if err := archive.Sign(signed, bytes.NewReader(b), int64(len(b)), key, ""); err != nil {
				t.Fatal(err)
			}
			f := NewClusterWith(t, func(c *Config) {
				c.Keys, c.AllowUnsigned = []archive.PublicKey{key.Public()}, false
			}, strings.Fields(members)...)
			if _, err := f.At("m1").Stage(f.Ctx, signed, api.StageOptions{Size: -1}); err != nil {
				t.Fatal(err)
			}
			if _, err := f.At("m1").Start(f.Ctx, StartOptions{}); err != nil {
				t.Fatal(err)
			}
			wantResult := func(r runstate.Run, want string) {
				t.Helper()
				log := f.Machines["m1"].Transcript()
				if r.Status != tracking.Finished || !strings.Contains(r.FinalState, want) || r.Archive.Version == "" {
					t.Errorf("%s, version %q\n%s", r.FinalState, r.Archive.Version, log)
				}
				for line := range strings.Lines(log) {
					if missingVersion.MatchString(strings.TrimSuffix(line, "\n")) {
						t.Errorf("this names no version: %s", line)
					}
				}
			}
			wantResult(f.Ends(), "finished: kvd 1.1.0 on "+members)
			synctest.Wait()
			if _, err := f.At("m1").Rollback(f.Ctx, api.RollbackOptions{}); err != nil {
				t.Fatal(err)
			}
			wantResult(f.Ends(), "finished: kvd 1.0.0 on "+members)
			if all := f.Versions(); strings.Contains(all, "1.1.0") {
				t.Errorf("after the rollback: %s", all)
			}
		})
	}
}

// A stored run may have no version for an archive without a manifest. It can still be rolled back.
func TestPlainArchiveOfEarlierVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, p := Begun(t, nil)
		<-p.Ended
		m.RunToEnd()
		r := m.Run()
		r.Archive.Version = ""
		data, err := r.Encode()
		if err != nil {
			t.Fatal(err)
		}
		_, rev, _ := m.Record.Load(t.Context(), runstate.KeyRun)
		if _, err := m.Record.Swap(t.Context(), runstate.KeyRun, rev, data); err != nil {
			t.Fatal(err)
		}
		q := m.Boot()
		if s, err := q.Status(t.Context()); err != nil || s.Run.To != "1.1.0" {
			t.Errorf("the status says that it went to %q, %v", s.Run.To, err)
		}
		if _, err := q.Rollback(t.Context(), api.RollbackOptions{}); err != nil {
			t.Fatal(err)
		}
		<-q.Ended
		if r := m.RunToEnd(); r.Status != tracking.Finished || m.Installed() != "1.0.0" {
			t.Errorf("%s, with %s installed", r.FinalState, m.Installed())
		}
	})
}
