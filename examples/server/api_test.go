package main

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

// Invalid UTF-8, which the data file would alter, is rejected rather than corrupted at the next start.
func TestOnlyTextIsStored(t *testing.T) {
	s, err := openStore(filepath.Join(t.TempDir(), "kv.log"), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	a := &api{store: s}
	for _, c := range []struct {
		handle     func(http.ResponseWriter, *http.Request, string)
		key, value string
		want       int
	}{
		{a.put, "z\ufffd", "\x00\u00e4", http.StatusOK},
		{a.put, "z\xff", "v", http.StatusBadRequest},
		{a.put, "z", "\xff", http.StatusBadRequest},
		{a.delete, "z\xff", "", http.StatusBadRequest},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPut, "/", strings.NewReader(c.value))
		r.SetPathValue("key", c.key)
		if c.handle(w, r, "admin"); w.Code != c.want || s.lines != 1 {
			t.Errorf("%q=%q: status %d and %d lines, want %d and 1", c.key, c.value, w.Code, s.lines, c.want)
		}
	}
}
