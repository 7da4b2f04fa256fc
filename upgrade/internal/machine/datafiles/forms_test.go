package datafiles

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The forms that the data can take.
const (
	file      = "file"
	directory = "directory"
	database  = "file with a log" // as SQLite leaves one
)

// put writes text as the data at path in the given form. A directory or a database with a log holds it twice. "-" means
// no data.
func put(t *testing.T, path, text string, form string) {
	t.Helper()
	if err := errors.Join(os.RemoveAll(path), os.RemoveAll(path+"-wal")); err != nil {
		t.Fatal(err)
	}
	if text == "-" {
		return
	}
	if form == database && text != "" {
		if err := os.WriteFile(path+"-wal", []byte(text), 0o640); err != nil {
			t.Fatal(err)
		}
	}
	if form == directory {
		if err := os.MkdirAll(filepath.Join(path, "wal"), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(path, "wal", "1"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		path = filepath.Join(path, "table")
	}
	if err := os.WriteFile(path, []byte(text), 0o640); err != nil {
		t.Fatal(err)
	}
}

// get returns the text written by put, or "-" if there is no data.
func get(t *testing.T, path string) string {
	t.Helper()
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		table, wal := get(t, filepath.Join(path, "table")), get(t, filepath.Join(path, "wal", "1"))
		if table != wal {
			t.Errorf("half of %s: %q and %q", path, table, wal)
		}
		return table
	}
	b, err := os.ReadFile(path)
	if log, e := os.ReadFile(path + "-wal"); e == nil && (err != nil || string(log) != string(b)) {
		t.Errorf("%s is %q, and its log %q", path, b, log)
	}
	if os.IsNotExist(err) {
		return "-"
	}
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// check accepts data that begins with "good".
func check(path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, "table")
	}
	b, err := os.ReadFile(path)
	if err == nil && len(b) > 0 && !bytes.HasPrefix(b, []byte("good")) {
		err = fmt.Errorf("%w: %q", ErrUnreadable, b)
	}
	return err
}

// each runs f for data of each form.
func each(t *testing.T, f func(t *testing.T, form string)) {
	for _, form := range []string{file, directory, database} {
		t.Run(form, func(t *testing.T) { f(t, form) })
	}
}

// format returns the last word of the data.
func format(path string) (string, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, "table")
	}
	b, err := os.ReadFile(path)
	return string(b[bytes.LastIndexByte(b, ' ')+1:]), err
}

// A site is a data location on which versions are started one after another.
type site struct {
	*testing.T
	Config
	form, binary string
}

func newSite(t *testing.T, form string) *site {
	s := &site{T: t, form: form, Config: Config{
		Path: filepath.Join(t.TempDir(), "a [1]", "kv"), Check: check, Logger: nopLogger{},
	}}
	s.must(os.MkdirAll(filepath.Dir(s.Path), 0o700))
	return s
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// as returns the Set of a new process with the given version.
func (s *site) as(version string) *Set {
	c := s.Config
	c.Version = version
	return New(c, "")
}

func (s *site) try(version string, start Start) (*Set, error) {
	d := s.as(version)
	start.Program, start.Progress = s.binary, func() {}
	return d, d.Prepare(start)
}

func (s *site) start(version string, start Start) *Set {
	s.Helper()
	d, err := s.try(version, start)
	s.must(err)
	return d
}

// upgrade starts version on trial after from, and lets it write text.
func (s *site) upgrade(from *Set, version, text string) *Set {
	s.Helper()
	s.must(from.BeginTurn())
	d := s.start(version, Start{UpgradedFrom: from.Version, Run: version})
	s.put(text)
	return d
}

func (s *site) put(text string) { put(s.T, s.Path, text, s.form) }

// kept describes the data and each copy: its kind, version and text.
func (s *site) kept() string {
	s.Helper()
	summary := get(s.T, s.Path)
	w := s.as("").location()
	w.binary = s.binary
	for _, k := range w.layout().keptCopies() {
		summary += fmt.Sprintf("; %s%s: %s", k.infix[1:], k.version, get(s.T, k.path))
	}
	return summary
}

func (s *site) wantKept(want string) {
	s.Helper()
	if got := s.kept(); got != want {
		s.Errorf("there are %q, want %q", got, want)
	}
}

func (s *site) wantOutcome(d *Set, outcome string) {
	s.Helper()
	got := d.Status(d.Version)
	if got.Outcome != outcome || got.Rest != "" && (!exists(got.Rest) || !strings.Contains(got.Text, got.Rest)) {
		s.Errorf("%s says %q: %s (%s), want %q", d.Version, got.Outcome, got.Text, got.Rest, outcome)
	}
}
