package bench

import (
	"bufio"
	"compress/flate"
	"crypto/sha256"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A comparison is an operation that users call, and its floor: the least work that gives the same result.
type comparison struct {
	runs      int    // how often each side runs; the medians are reported
	operation func() // fails the benchmark on an error, as do the other functions
	floorName string
	floor     func()
	reset     func() // undoes the operation and the floor before the next run; may be nil
}

// measure runs both sides of a comparison in turn, as a sub-benchmark, and adds their medians to the table.
// newComparison is called only if that sub-benchmark is selected.
func measure(b *testing.B, name string, newComparison func(b *testing.B) comparison) {
	b.Run(name, func(b *testing.B) {
		c := newComparison(b)
		for b.Loop() {
			var operations, floors []time.Duration
			for range c.runs {
				operations = append(operations, timed(c.operation))
				floors = append(floors, timed(c.floor))
				if c.reset != nil {
					c.reset()
				}
			}

			operation := median(operations)
			floor := median(floors)
			what := strings.TrimPrefix(b.Name(), "Benchmark")
			table = append(table, line{what, figure{took: operation}, c.floorName, figure{took: floor}})
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(ms(operation), "ms")
			b.ReportMetric(ms(floor), "floor-ms")
			b.ReportMetric(operation.Seconds()/floor.Seconds(), "ratio")
		}
	})
}

func timed(f func()) time.Duration {
	begun := time.Now()
	f()
	return time.Since(begun)
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func open(b *testing.B, path string) *os.File {
	b.Helper()
	f, err := os.Open(path)
	must(b, err)
	b.Cleanup(func() { f.Close() })
	return f
}

// writeOnce hashes the content of r, writes it to the new file path, and syncs that.
func writeOnce(b *testing.B, path string, r io.Reader) {
	must(b, writeFile(path, io.TeeReader(bufio.NewReaderSize(r, 1<<20), sha256.New())))
}

// compressOnce is like writeOnce, but compresses the content on one core, at the default level.
func compressOnce(b *testing.B, path string, r io.Reader) {
	must(b, os.MkdirAll(filepath.Dir(path), 0o755))
	out, err := os.Create(path)
	must(b, err)
	defer out.Close()
	buffered := bufio.NewWriterSize(out, 1<<20)
	compressor, err := flate.NewWriter(buffered, flate.DefaultCompression)
	must(b, err)

	_, err = io.Copy(compressor, io.TeeReader(bufio.NewReaderSize(r, 1<<20), sha256.New()))
	must(b, err)
	must(b, compressor.Close())
	must(b, buffered.Flush())
	must(b, out.Sync())
}
