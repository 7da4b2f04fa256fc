package servertest

import (
	"fmt"
	"io"
	"os"
	"os/exec"

	"github.com/leaderlast/leaderlast/internal/subprocess"
)

// reaperScript reads the server's current process group until its input closes. It then kills that group and every
// process with the marker $1 in its environment, and removes the directory $2. It needs two empty searches in a row,
// because a process has no environment for a moment during exec.
const reaperScript = `
while read -r line; do group=$line; done
[ -z "$group" ] || kill -KILL "-$group"
empty=0
for try in $(seq 100); do
	pids=$(grep -lsF "$1" /proc/[0-9]*/environ | cut -d/ -f3)
	if [ -n "$pids" ]; then empty=0; kill -KILL $pids; else empty=$((empty + 1)); fi
	[ $empty -lt 2 ] || break
done
rm -rf "$2"`

// A reaper cleans up even if the test binary times out, panics or is killed, when no t.Cleanup runs. Unlike
// proctest.Guard it is a shell, because another copy of the test binary would need a call in the author's TestMain.
type reaper struct {
	cmd   *exec.Cmd
	input io.WriteCloser
}

func startReaper(marker, dir string) (*reaper, error) {
	cmd := exec.Command("sh", "-c", reaperScript, "servertest-reaper", marker, dir)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	subprocess.OwnSession(cmd) // out of reach of Ctrl-C
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	return &reaper{cmd, input}, cmd.Start()
}

// setGroup sets the process group that the reaper will kill. "" means none.
func (r *reaper) setGroup(id string) { fmt.Fprintln(r.input, id) }

// finish makes the reaper clean up now, and waits for it to exit.
func (r *reaper) finish() {
	r.input.Close()
	r.cmd.Wait()
}
