package main

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// Between the last response of the old binary and the first of the new one, an upgrade waits for the disk at most three
// times, as listed in package upgrade/internal/run/turn. The new binary is durably installed, and its start counted,
// before it opens its data.
func TestWaitsForTheDisk(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	needsRoot(t, "strace")
	h := install(t, t.TempDir(), 0, 0)
	log := filepath.Join(h.dir, "calls")
	h.env = h.marked()
	h.with = []string{"strace", "-f", "-yy", "-s", "16", "-o", log, "-e",
		"trace=fsync,fdatasync,sync_file_range,syncfs,sync,msync,?rename,renameat,?renameat2,openat,execve,write"}
	h.serve()
	h.put("color", "blue")
	for n := range 1001 { // a history that is worth compacting
		h.put("count", strconv.Itoa(n))
	}
	h.stage()
	// A drain waits until an open connection has had one more answer. So there is one after the compaction, however
	// slow the client.
	h.http = &http.Client{Transport: &http.Transport{}}
	defer h.http.CloseIdleConnections()
	calls := h.call()
	h.run()
	h.finished()
	calls()
	if color, count := h.get("color"), h.get("count"); color != "blue" || count != "1000" {
		t.Errorf("the new program has color %q and count %q", color, count)
	}
	if data, err := os.ReadFile(filepath.Join(h.data, "kv.log")); err != nil || strings.Count(string(data), "\n") != 2 {
		t.Errorf("the new program had to read %d bytes for two keys: %v", len(data), err)
	}
	h.end(h.ended)

	b, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(b), "\n")
	hosttest.Needs(t, len(lines) > 1, "strace that can trace a server")
	// find returns the first line after number from that has all texts.
	find := func(from int, texts ...string) int {
		t.Helper()
		i := slices.IndexFunc(lines[from+1:], func(l string) bool {
			return !slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(l, s) })
		})
		if i < 0 {
			t.Fatalf("the server has made no call with %q after line %d", texts, from+1)
		}
		return from + 1 + i
	}
	replaced := find(0, "rename", h.beside(".kvd.upgrade")+`"`, h.binary+`"`)
	executed := find(replaced, " execve(", h.binary+`"`)
	answered := find(executed, " write(", "<TCP", "HTTP/1.1")
	last := executed
	for !strings.Contains(lines[last], "HTTP/1.1") {
		last--
	}

	var waits []string
	waiting := regexp.MustCompile(`^\d+ +(fsync|fdatasync|sync_file_range|syncfs|sync|msync)\(`)
	for _, l := range lines[last:answered] {
		if waiting.MatchString(l) {
			waits = append(waits, strings.ReplaceAll(l, h.dir, ""))
		}
	}
	t.Logf("nobody is answered during\n%s", strings.Join(waits, "\n"))
	if len(waits) > 3 {
		t.Errorf("%d waits for the disk while nobody is answered, want 3 at most", len(waits))
	}
	durable := find(replaced, " fsync(", "<"+filepath.Dir(h.binary)+">")
	if opened := find(executed, "openat(", filepath.Join(h.data, "kv.log")+`"`); durable > opened {
		t.Errorf("the new program opens its data at line %d, and is in place for good at %d", opened, durable)
	}
}
