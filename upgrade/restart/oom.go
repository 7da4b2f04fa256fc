package restart

import (
	"os"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/children"
)

// If memory runs out, Linux kills the largest process, which is usually the one that stands by. So the successor has
// the highest oom_score_adj until it is confirmed: see proc_pid_oom_score_adj(5). That file is missing on other
// systems. It belongs to root once a process has gained file capabilities or has forbidden core dumps.

const maxOOMScore = "1000"

func oomScorePath(pid int) string { return "/proc/" + strconv.Itoa(pid) + "/oom_score_adj" }

// oomScore returns the oom_score_adj of process pid, or "" if it cannot be read.
func oomScore(pid int) string {
	text, _ := os.ReadFile(oomScorePath(pid))
	return strings.TrimSpace(string(text))
}

// raiseOOMScore makes process pid the first victim of the kernel's out-of-memory killer. In a hand-over, this protects
// the old process from a new binary that exhausts memory. It returns the open file, or nil. That file stays writable
// when it can no longer be opened.
func (s *Sockets) raiseOOMScore(pid int) *os.File {
	f, err := os.OpenFile(oomScorePath(pid), os.O_RDWR, 0)
	if err == nil {
		_, err = f.WriteString(maxOOMScore)
	}
	if err != nil && oomScore(os.Getpid()) != "" {
		s.config().Logger.Warn("restart: if the new process exhausts memory in its trial, "+
			"Linux may kill the old one instead", "error", err)
	}
	return f
}

// restoreOOMScore undoes raiseOOMScore: it sets the oom_score_adj of process pid to score, and does the same for the
// descendants that have inherited the raised value. scoreFile is the open file that raiseOOMScore returned, or nil.
func (s *Sockets) restoreOOMScore(pid int, scoreFile *os.File, score string) {
	if score == "" || score == maxOOMScore {
		return // the original score is unknown, or was the maximum already
	}

	if err := lowerRaisedOOMScore(pid, scoreFile, score); os.IsPermission(err) {
		s.config().Logger.Warn("restart: a process remains the first that Linux kills if memory runs out; "+
			"as root, write "+score+" to "+oomScorePath(pid), "error", err)
	}

	for _, child := range children.Of(pid) {
		if oomScore(child) == maxOOMScore {
			s.restoreOOMScore(child, nil, score)
		}
	}
}

// lowerRaisedOOMScore sets the oom_score_adj of process pid to score, unless the process has changed the raised value
// itself. It writes through scoreFile if that is usable, and otherwise by path. scoreFile may be nil.
func lowerRaisedOOMScore(pid int, scoreFile *os.File, score string) error {
	current := make([]byte, len(maxOOMScore))
	_, _ = scoreFile.ReadAt(current, 0) // fails harmlessly if scoreFile is nil
	if string(current) == maxOOMScore {
		_, err := scoreFile.WriteString(score)
		return err
	}

	if oomScore(pid) == maxOOMScore {
		return os.WriteFile(oomScorePath(pid), []byte(score), 0)
	}
	return nil
}
