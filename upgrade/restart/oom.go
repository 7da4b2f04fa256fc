package restart

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// If memory runs out, Linux kills the largest process, which is usually the one that stands by. So the successor has
// the highest oom_score_adj until it is confirmed: see proc_pid_oom_score_adj(5). Errors are ignored, because that file
// is missing on other systems, and belongs to root if the binary has file capabilities.

const maxOOMScore = "1000"

func oomScorePath(pid int) string { return "/proc/" + strconv.Itoa(pid) + "/oom_score_adj" }

// oomScore returns the oom_score_adj of process pid, or "" if it cannot be read.
func oomScore(pid int) string {
	text, _ := os.ReadFile(oomScorePath(pid))
	return strings.TrimSpace(string(text))
}

// raiseOOMScore makes process pid the first victim of the kernel's out-of-memory killer. In a hand-over, this protects
// the old process from a new binary that exhausts memory.
func raiseOOMScore(pid int) { _ = os.WriteFile(oomScorePath(pid), []byte(maxOOMScore), 0) }

// restoreOOMScore undoes raiseOOMScore: it sets the oom_score_adj of process pid to score, and does the same for the
// descendants that have inherited the raised value.
func restoreOOMScore(pid int, score string) {
	if score == "" || oomScore(pid) != maxOOMScore {
		return
	}
	_ = os.WriteFile(oomScorePath(pid), []byte(score), 0)
	threads, _ := filepath.Glob("/proc/" + strconv.Itoa(pid) + "/task/*/children")
	for _, file := range threads {
		text, _ := os.ReadFile(file)
		for name := range strings.FieldsSeq(string(text)) {
			child, _ := strconv.Atoi(name)
			restoreOOMScore(child, score)
		}
	}
}
