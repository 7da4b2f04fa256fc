package bench

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"
)

// A line is a row of the final table: a figure with its baseline from the same run.
type line struct {
	what     string
	ours     figure
	baseline string
	its      figure
}

// A figure is a time and, where there were clients, how many of their requests failed.
type figure struct {
	took         time.Duration
	failed, sent int
}

func (f figure) requests() string {
	if f.sent == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d", f.failed, f.sent)
}

// table has the lines of this run.
var table []line

func printTable(w io.Writer) {
	if len(table) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s\n\n", machine())
	fmt.Fprintln(w, "| Figure | ms | failed | baseline | its ms | its failed | ratio |\n|---|---|---|---|---|---|---|")
	for _, l := range table {
		fmt.Fprintf(w, "| %s | %.1f | %s | %s | %.1f | %s | %.2f |\n",
			l.what, ms(l.ours.took), l.ours.requests(), l.baseline, ms(l.its.took), l.its.requests(), l.ours.took.Seconds()/l.its.took.Seconds())
	}
}

// machine describes the machine on which the benchmarks run.
func machine() string {
	read := func(path string) string {
		b, _ := os.ReadFile(path)
		return strings.TrimSpace(string(b))
	}
	cpu := regexp.MustCompile(`model name\s*: (.*)`).FindStringSubmatch(read("/proc/cpuinfo"))
	commit, _ := exec.Command("git", "describe", "--always", "--dirty", "--exclude=*").Output()
	return fmt.Sprintf("Commit %s, %s, %d cores (%s), Linux %s, load average %s", strings.TrimSpace(string(commit)),
		runtime.Version(), runtime.NumCPU(), strings.Join(cpu[min(1, len(cpu)):], ""), read("/proc/sys/kernel/osrelease"), read("/proc/loadavg"))
}

// durableWrite returns the median time to append and sync 4 KiB to a file in dir.
func durableWrite(dir string) (time.Duration, error) {
	f, err := os.Create(filepath.Join(dir, "durable"))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	var took []time.Duration
	for range 51 {
		one, err := appendDurably(f)
		if err != nil {
			return 0, err
		}
		took = append(took, one)
	}
	return median(took), nil
}

// appendDurably appends and syncs 4 KiB to f, and returns how long that took.
func appendDurably(f *os.File) (time.Duration, error) {
	begun := time.Now()
	_, err := f.Write(make([]byte, 4<<10))
	if err == nil {
		err = f.Sync()
	}
	return time.Since(begun), err
}
