package children

import (
	"os"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/internal/procstat"
)

// List returns the children of this process. Those that /proc hides have the name "?".
func List() (list []Child) {
	// Every start asks, and most processes have no child. Reading /proc would then cost clients a millisecond.
	const anyChild = unix.WEXITED | unix.WNOHANG | unix.WNOWAIT | unix.WALL
	if unix.Waitid(unix.P_ALL, 0, new(unix.Siginfo), anyChild, nil) == unix.ECHILD {
		return nil
	}

	for _, n := range candidates("self") {
		if s := procstat.Of(n); s.Parent == os.Getpid() {
			list = append(list, Child{PID: n, Name: s.Name, Ended: s.Exited()})
		} else if info := new(unix.Siginfo); unix.Waitid(unix.P_PID, n, info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil) == nil {
			list = append(list, Child{PID: n, Name: "?", Ended: info.Signo != 0})
		}
	}
	return list
}
