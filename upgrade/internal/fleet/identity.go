package fleet

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/internal/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/journal"
)

// ID returns the ID of this member: its host name and a random part, which the journal keeps. A copy of
// the disk under another name gets an ID of its own. After an error the ID holds for this process only.
func ID(started *guard.Started) (string, error) {
	host, _ := os.Hostname()
	j := started.Ledger.Now()
	if j.Fleet.Member != "" && (j.Fleet.Host == host || !j.Idle()) { // a turn has to find its member again
		return j.Fleet.Member, nil
	}
	name, _, _ := strings.Cut(host, ".")
	if cluster.MemberID(name).Check() != nil {
		name = ""
	}
	id := cmp.Or(name, "member") + "-" + strings.ToLower(rand.Text()[:5])
	if started.Program.Path == "" {
		return id, nil // it takes no turn
	}
	return id, started.Ledger.Note(func(j *journal.Journal) { j.Fleet.Member, j.Fleet.Host = id, host })
}

// MinAvailable returns how many others have to serve while one of so many members restarts, by setting:
// a number, a share such as "75%", which is rounded up, or "" for half of them, rounded down. Only a number
// keeps a member that is alone from restarting.
func MinAvailable(setting string) (func(members int) int, error) {
	digits, share := strings.CutSuffix(strings.TrimSpace(setting), "%")
	n, err := strconv.Atoi(strings.TrimSpace(digits))
	switch {
	case digits == "" && !share:
		return func(members int) int { return members / 2 }, nil
	case err != nil || n < 0 || share && n > 99:
		return nil, fmt.Errorf("%.40q is neither a number of servers, such as 3, nor a whole percentage below 100%%, such as 75%%: %w",
			setting, fs.ErrInvalid)
	case !share:
		return func(int) int { return n }, nil
	}
	return func(members int) int {
		if members <= 1 {
			return 0
		}
		return (members*n + 99) / 100
	}, nil
}
