package bench

import (
	"maps"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/internal/freeport"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
)

func TestPlainStorePartialRecord(t *testing.T) {
	for name, c := range map[string]struct {
		shared   bool
		appended string // after the new process has opened the log
	}{
		"the old process completes the record": {true, `"Value":"2"}` + "\n"},
		"exec killed the writer":               {false, `{"Key":"b","Value":"2"}` + "\n"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "kv.log")
			if err := os.WriteFile(path, []byte(`{"Key":"a","Value":"1"}`+"\n"+`{"Key":"b",`), 0o600); err != nil {
				t.Fatal(err)
			}
			open := func(want map[string]string) *os.File {
				t.Helper()
				s, err := openPlain(path, c.shared)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { s.file.Close() })
				if !maps.Equal(s.data, want) {
					t.Errorf("loaded %v, want %v", s.data, want)
				}
				return s.file
			}
			if _, err := open(map[string]string{"a": "1"}).WriteString(c.appended); err != nil {
				t.Fatal(err)
			}
			open(map[string]string{"a": "1", "b": "2"})
		})
	}
}

func TestStopFreesAddress(t *testing.T) {
	l := proctest.Listen(t)
	freeport.Release(l)
	k := &kit{addr: l.Addr().String()}
	for range 5 {
		y := &baselineServer{kit: k, job: "outage-tableflip", dir: t.TempDir()}
		_, err := y.start(t.Context(), false)
		if err == nil {
			err = y.restart(t.Context())
		}
		y.stop()
		if err == nil {
			l, err = net.Listen("tcp", k.addr)
		}
		if err != nil {
			t.Fatal(err)
		}
		freeport.Release(l)
	}
}
