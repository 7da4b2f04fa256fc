package traffic

import (
	"os"
	"runtime"
	"runtime/metrics"
)

// ReadUsage returns the present usage of this process. It does not stop the world.
func ReadUsage() Usage {
	u := Usage{Goroutines: runtime.NumGoroutine(), CPU: cpuTime()}

	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(heap)
	if heap[0].Value.Kind() == metrics.KindUint64 {
		u.Heap = int64(heap[0].Value.Uint64())
	}

	if runtime.GOOS == "linux" {
		const dir = "/proc/self/fd"
		if info, err := os.Stat(dir); err == nil && info.Size() > 0 { // since Linux 6.2
			u.Descriptors = int(info.Size())
		} else {
			u.Descriptors = listDescriptors(dir)
		}
	}
	return u
}

// listDescriptors counts the entries of dir, without the descriptor that reads it.
func listDescriptors(dir string) (n int) {
	f, err := os.Open(dir)
	if err != nil {
		return 0
	}
	defer f.Close()
	for err == nil {
		var names []string
		names, err = f.Readdirnames(1024)
		n += len(names)
	}
	return max(0, n-1)
}
