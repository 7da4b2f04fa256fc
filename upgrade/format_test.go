package upgrade

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/internal/runstate"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/swap"
)

// The golden files of these tests are in testdata/format. Other versions read and write these bytes, so existing
// content must not change. Add a new field manually, with omitempty or omitzero.

func formatFile(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", "format", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// TestFormat compares each stored type with its golden encoding: one line with every field set, and one with none.
func TestFormat(t *testing.T) {
	t.Run("journal", func(t *testing.T) { checkFormat(t, encodeJSON[journal.Journal], decodeJSON[journal.Journal]) })
	t.Run("list", func(t *testing.T) { checkFormat(t, encodeJSON[swap.List], decodeJSON[swap.List]) })
	t.Run("run", func(t *testing.T) { checkFormat(t, runstate.Run.Encode, decodeWholeRun) })
	t.Run("plan", func(t *testing.T) { checkFormat(t, runstate.Plan.Encode, runstate.DecodePlan) })
	t.Run("member", func(t *testing.T) { checkFormat(t, runstate.Report.Encode, runstate.DecodeReport) })
}

// decodeWholeRun is DecodeRun with the parts that it drops, because in the golden file they name another run.
func decodeWholeRun(data []byte) (runstate.Run, error) {
	stored, err := decodeJSON[runstate.Run](data)
	if err != nil {
		return stored, err
	}

	run, err := runstate.DecodeRun(data)
	run.Data = stored.Data
	run.Wave = stored.Wave
	run.Fetch = stored.Fetch
	run.Back = stored.Back
	run.Fleet.Terms = stored.Fleet.Terms
	return run, err
}

func encodeJSON[T any](v T) ([]byte, error) { return json.Marshal(v) }

func decodeJSON[T any](data []byte) (v T, err error) {
	err = json.Unmarshal(data, &v)
	return v, err
}

func checkFormat[T any](t *testing.T, encode func(T) ([]byte, error), decode func([]byte) (T, error)) {
	_, name, _ := strings.Cut(t.Name(), "/")
	var full, none T
	fill(reflect.ValueOf(&full).Elem(), "")
	var got []byte
	for _, v := range []T{full, none} {
		data, err := encode(v)
		if err != nil {
			t.Fatal(err)
		}
		got = append(append(got, data...), '\n')
	}
	want := formatFile(t, name+".json")
	if string(got) != want {
		t.Errorf("written:\n%swant:\n%s", got, want)
	}
	line, _, _ := strings.Cut(want, "\n")
	if back, err := decode([]byte(line)); err != nil || !reflect.DeepEqual(back, full) {
		t.Errorf("read: %v\n%+v\nwant:\n%+v", err, back, full)
	}
}

// storedNames maps the JSON keys of renamed fields to the names from which the values in testdata/format were made.
var storedNames = map[string]string{"ill": "Ill", "watcher": "Watcher", "no_way": "NoWay"}

// fill sets every field that v reaches. Strings get their field's name, so that swapped fields are detected.
func fill(v reflect.Value, name string) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), name)
	case reflect.Slice:
		if v.Type() == reflect.TypeFor[json.RawMessage]() {
			v.SetBytes([]byte(`"` + name + `"`))
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), name)
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[time.Time]() {
			v.Set(reflect.ValueOf(time.Date(2026, 1, 2, 3, 4, 5, len(name), time.UTC)))
			return
		}
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Type != reflect.TypeFor[tracking.Extra]() {
				key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
				fill(v.Field(i), cmp.Or(storedNames[key], f.Name))
			}
		}
	case reflect.String:
		v.SetString(name)
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int64:
		v.SetInt(int64(len(name)))
		if name == "Format" {
			v.SetInt(1)
		}
	case reflect.Uint8, reflect.Uint32, reflect.Uint64:
		v.SetUint(uint64(len(name)))
	}
}

// A binary reads a journal that another has left in any phase, and writes it back unchanged.
func TestFormatJournalFile(t *testing.T) {
	const binary = "program"
	line, _, _ := strings.Cut(formatFile(t, "journal.json"), "\n")
	line = strings.ReplaceAll(line, `"new":"New"`, `"new":"`+string(archive.DigestOf([]byte(binary)))+`"`)
	line = strings.Replace(line, `"unreadable":"Unreadable",`, "", 1) // NoWayBack would clear it
	for _, phase := range []string{"", "claimed", "replacing", "running", "returning"} {
		t.Run(phase, func(t *testing.T) {
			dir := t.TempDir()
			path, journal := filepath.Join(dir, "server"), filepath.Join(dir, ".server.upgrade.json")
			want := strings.Replace(line, `"phase":"Phase"`, `"phase":"`+phase+`"`, 1) + "\n"
			writeFile(t, path, binary)
			writeFile(t, journal, want)
			before, err := os.Stat(journal)
			if err != nil {
				t.Fatal(err)
			}
			s, err := wrapStarted(guard.BootAt(path, guard.Identity{Version: "NewVersion"}, guard.Process{}))
			if err != nil {
				t.Fatal(err)
			}
			if err := s.NoWayBack(t.Context()); err != nil { // already set, but rewrites the journal
				t.Fatal(err)
			}
			if after, err := os.Stat(journal); err != nil || os.SameFile(before, after) {
				t.Fatalf("the journal was not written: %v", err)
			}
			got, err := os.ReadFile(journal)
			if err != nil {
				t.Fatal(err)
			}
			// The journal is padded while a rollback may be needed.
			if got := strings.TrimRight(string(got), " "); got != want {
				t.Errorf("written:\n%swant:\n%s", got, want)
			}
		})
	}
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o700); err != nil {
		t.Fatal(err)
	}
}

// The list of prepared files keeps its format, in an upgrade and in a rollback.
func TestFormatListFile(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("a running program cannot be replaced there")
	}
	dir := t.TempDir()
	for _, name := range []string{"server", "tool", "other"} {
		writeFile(t, filepath.Join(dir, name), name+" 2")
		writeFile(t, filepath.Join(dir, "."+name+".previous"), name+" 1")
	}
	binary, err := ProgramAt(filepath.Join(dir, "server"))
	if err != nil {
		t.Fatal(err)
	}
	e := &Executable{Program: binary, Companions: []string{"tool", "other"}}
	for _, tc := range []struct {
		file    string
		prepare func() (Prepared, error)
	}{
		{"upgrade.list", func() (Prepared, error) { return e.Prepare(t.Context(), releaseOf(t, "server", "tool")) }},
		{"back.list", func() (Prepared, error) { return e.PrepareBack(t.Context()) }},
	} {
		if _, err := tc.prepare(); err != nil {
			t.Fatal(err)
		}
		data, err := os.ReadFile(filepath.Join(dir, ".server.upgrade.list"))
		if err != nil {
			t.Fatal(err)
		}
		if got, want := steady(string(data)), formatFile(t, tc.file); got != want {
			t.Errorf("%s: written:\n%swant:\n%s", tc.file, got, want)
		}
	}
}

// steady normalizes the values that depend on the file system and the time. A new file's change time is present only if
// it is not too recent.
func steady(list string) string {
	for _, r := range [][2]string{
		{`("next": \{[^}]*?),\s*"changed": "[^"]*"`, `$1`},
		{`("inode": )[1-9]\d*`, `${1}1`},
		{`("(written|changed)": )"\d{4}-\d\d-\d\dT[\d:.]+Z"`, `$1"2026-01-02T03:04:05Z"`},
	} {
		list = regexp.MustCompile(r[0]).ReplaceAllString(list, r[1])
	}
	return list
}

func releaseOf(t *testing.T, names ...string) archive.Verified {
	t.Helper()
	c := archive.PackConfig{Manifest: archive.Manifest{Product: "kvd", Version: "3", Counter: 1}}
	for _, name := range names {
		c.Files = append(c.Files, archive.PackFile{
			Name: "bin/" + guard.Goos + "/" + guard.Goarch + "/" + name,
			Open: func() (io.ReadCloser, error) {
				return io.NopCloser(strings.NewReader("#!/bin/" + name + " 3")), nil
			},
		})
	}
	var b bytes.Buffer
	if _, err := archive.Pack(&b, c); err != nil {
		t.Fatal(err)
	}
	store := &archivetest.Memory{}
	d, err := store.Put(t.Context(), archive.DigestOf(b.Bytes()), &b)
	if err != nil {
		t.Fatal(err)
	}
	v, err := archive.Check(t.Context(), store, d, archive.Policy{
		Product: "kvd", Program: "server", Platforms: []archive.Platform{{OS: guard.Goos, Arch: guard.Goarch}}, AllowUnsigned: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestFormatOfHistory(t *testing.T) {
	t.Run("history", func(t *testing.T) { checkFormat(t, runstate.History.Encode, runstate.DecodeHistory) })
}
