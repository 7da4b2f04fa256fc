package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
)

// BenchmarkBytes counts the bytes that a member reads and writes for one upgrade, from the upload until it has cleaned
// up, as multiples of the binary's size. The cluster has three members and no clients, and the archive is compressed.
// Sockets and raft's log count too. The member that receives the upload, and sends the archive to the other two, is
// reported separately.
//
//	go test -run '^$' -bench Bytes -benchtime 3x ./examples/raftserver
func BenchmarkBytes(b *testing.B) {
	ctx := b.Context()
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	d := newTestDemo(b)
	d.Out, d.Env = io.Discard, []string{"RAFTKVD_DATA=" + filepath.Join(d.Dir, "m1", "data")}
	next := filepath.Join(d.Dir, "release", "bin", runtime.GOOS, runtime.GOARCH, product)
	must(os.MkdirAll(filepath.Dir(next), 0o755))
	writeRelease(b, d.Binary, 0, faults.None)
	must(d.Command(ctx, "upgrade", "keygen", "--no-password", "--out", "release"))
	must(d.start(ctx))

	var packed int64
	read, written := make([]int64, d.size), make([]int64, d.size)
	count := func(sign int64) {
		must(d.awaitHealthy(ctx))
		for i, n := range d.nodes {
			r, w, err := processIO(n.running().PID) // an exec keeps both the PID and the counts
			must(err)
			read[i], written[i] = read[i]+sign*r, written[i]+sign*w
		}
	}
	upgrades := 0
	for b.Loop() {
		upgrades++
		writeRelease(b, next, upgrades, faults.None)
		must(d.Command(ctx, "upgrade", "pack", "--product", product, "--version", versionName(upgrades),
			"--counter", fmt.Sprint(upgrades+1), "--out", d.Archive(), "release"))
		must(d.Command(ctx, "upgrade", "sign", "--key", "release.key", d.Archive()))
		info, err := os.Stat(filepath.Join(d.Dir, d.Archive()))
		must(err)
		packed += info.Size()
		count(-1)
		must(d.Command(ctx, "upgrade", "--yes", d.Archive()))
		time.Sleep(2 * time.Second) // members do not report when they have cleaned up
		count(+1)
		must(os.Remove(filepath.Join(d.Dir, d.Archive())))
	}
	binary, err := os.Stat(d.Binary)
	must(err)
	binaries := float64(binary.Size()) * float64(upgrades)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(read[1]+read[2])/2/binaries, "read/binary")
	b.ReportMetric(float64(written[1]+written[2])/2/binaries, "written/binary")
	b.ReportMetric(float64(read[0])/binaries, "uploader-read/binary")
	b.ReportMetric(float64(written[0])/binaries, "uploader-written/binary")
	b.ReportMetric(float64(packed)/binaries, "archive/binary")
}

// processIO returns the bytes that a process and the children it has waited for have passed to read and write.
func processIO(pid int) (read, written int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err == nil {
		_, err = fmt.Sscanf(string(text), "rchar: %d\nwchar: %d", &read, &written)
	}
	return read, written, err
}
