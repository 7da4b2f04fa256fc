package restart

import (
	"os"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/startup"
)

// Variables of the service manager's protocol, sd_listen_fds(3).
const (
	listenPID     = "LISTEN_PID"
	listenPIDFDID = "LISTEN_PIDFDID"
	listenFDs     = "LISTEN_FDS"
	listenNames   = "LISTEN_FDNAMES"

	firstFD = 3
)

// inheritFromManager takes over the sockets that a service manager has described in LISTEN_FDS.
func (s *Sockets) inheritFromManager() {
	pid := startup.Getenv(listenPID)
	fds := startup.Getenv(listenFDs)
	names := startup.Getenv(listenNames)

	// startup.Getenv returns the values from the start of the process. The application may have unset them since.
	removedByApp := os.Getenv(listenFDs) == ""
	for _, variable := range []string{listenPID, listenPIDFDID, listenFDs, listenNames} {
		startup.Unsetenv(variable)
	}
	if fds == "" {
		return
	}

	warn := func(what string) { s.config().Logger.Warn("restart: "+what, listenPID, pid, listenFDs, fds) }
	if pid != strconv.Itoa(os.Getpid()) {
		warn("the sockets of the service manager are for another process, and this one opens its own")
		return
	}

	if count, err := strconv.Atoi(fds); err == nil {
		s.activate(count, strings.Split(names, ":"))
		if len(s.activated) >= count {
			return // all sockets were taken over
		}
	}

	// Some of the sockets are missing, or their count is not a number.
	if removedByApp {
		// The application has unset LISTEN_FDS, so it has taken the sockets itself. An upgrade's checks warn of that.
		s.activationLost = true
		return
	}
	warn("the service manager has not passed the sockets that it names, and this process opens its own")
}

// activate takes over the n sockets that the service manager has passed (socket activation), with the given names.
func (s *Sockets) activate(n int, names []string) {
	for i := range n {
		if !isInheritedFD(firstFD + i) {
			break // the numbers have no gaps
		}
		h := adopt(firstFD + i)
		if h == nil {
			break
		}

		h.manager = true
		h.name = "unknown" // the default name in sd_listen_fds_with_names
		if i < len(names) && names[i] != "" {
			h.name = names[i]
		}
		h.inspect()
		s.activated = append(s.activated, h)
	}
}
