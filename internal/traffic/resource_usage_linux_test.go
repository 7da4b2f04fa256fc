package traffic

import (
	"os"
	"runtime"
	"testing"
)

func TestReadUsage(t *testing.T) {
	const n, size = 50, 8 << 20
	listDescriptors("/proc/self/fd") // the first open file also opens the descriptors of the poller
	runtime.GC()
	before := ReadUsage()
	for range n {
		f, err := os.Open(os.DevNull)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		go func() { <-t.Context().Done() }()
	}
	ballast := make([]byte, size)
	runtime.GC()
	after := ReadUsage()
	runtime.KeepAlive(ballast)
	if after.Descriptors != before.Descriptors+n || after.Goroutines < n || after.Heap < before.Heap+size/2 ||
		after.CPU <= before.CPU {
		t.Errorf("%+v, then %+v", before, after)
	}
	if listed := listDescriptors("/proc/self/fd"); listed != after.Descriptors {
		t.Errorf("%d descriptors are listed, %d counted", listed, after.Descriptors)
	}
}
