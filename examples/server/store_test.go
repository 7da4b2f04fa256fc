package main

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/upgrade"
)

// Changes from before and after a compaction are there at the next start, also if it failed.
func TestCompact(t *testing.T) {
	for name, c := range map[string]struct {
		format  int
		blocked bool
		lines   int
	}{
		"format 1":    {1, false, 2},
		"format 2":    {2, false, 3},
		"no new file": {1, true, compactAbove + 2},
	} {
		t.Run(name, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			path := filepath.Join(t.TempDir(), "kv.log")
			s, err := openStore(path, c.format)
			must(err)
			var last string
			for n := range compactAbove + 1 {
				last = strconv.Itoa(n)
				must(s.put(change{"before", &last}))
			}
			if c.blocked {
				must(os.Mkdir(path+".new", 0o700))
			}
			if err := s.compact(); (err != nil) != c.blocked {
				t.Errorf("compact: %v", err)
			}
			must(s.put(change{"after", &last}))
			must(s.close())
			must(s.reopen())
			defer s.close()
			if diff := cmp.Diff(map[string]string{"before": last, "after": last}, s.data); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			text, err := os.ReadFile(path)
			must(err)
			if lines := strings.Count(string(text), "\n"); lines != c.lines {
				t.Errorf("%d lines, want %d", lines, c.lines)
			}
		})
	}
}

// A closed store does not touch its file, which the next binary may already own.
func TestCompactAfterClose(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kv.log")
	history := strings.Repeat(`{"key":"a","value":"b"}`+"\n", compactAbove+1)
	if err := os.WriteFile(path, []byte(history), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := openStore(path, 1)
	if err == nil {
		err = errors.Join(s.close(), s.compact())
	}
	if text, _ := os.ReadFile(path); err != nil || string(text) != history {
		t.Errorf("%v, and the file has %q", err, text)
	}
}

// A leftover compaction file that cannot be removed does not prevent a start.
func TestOpenBesideLeftover(t *testing.T) {
	s := &server{dir: t.TempDir(), log: hclog.NewNullLogger()}
	if err := os.MkdirAll(filepath.Join(s.dataPath()+".new", "x"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := s.openData(t.Context(), &upgrade.Started{}); err != nil {
		t.Fatal(err)
	}
	s.store.close()
}

// A partial write that an earlier version left on a full disk is skipped. Other damage is an error.
func TestTornChange(t *testing.T) {
	const refused, taken = `{"key":"a","value":"é{\"key\":"}`, `{"key":"b","value":"2"}` + "\n"
	path := filepath.Join(t.TempDir(), "kv.log")
	open := func(text string) (map[string]string, error) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := openStore(path, 1)
		if err != nil {
			return nil, err
		}
		return s.data, s.file.Close()
	}
	for n := range len(refused) + 1 {
		if data, err := open(refused[:n] + taken); !cmp.Equal(data, map[string]string{"b": "2"}) {
			t.Errorf("after %q: %v, %v", refused[:n], data, err)
		}
	}
	for _, damage := range []string{refused + " ", refused + "x", refused[:9] + "\x00", "junk"} {
		if _, err := open(damage + taken); !errors.Is(err, errUnreadable) {
			t.Errorf("after %q: %v", damage, err)
		}
	}
}
