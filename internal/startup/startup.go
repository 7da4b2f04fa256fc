package startup

import (
	"os"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/internal/children"
)

// A Start is how a process was started, except for its environment, which Environ has.
type Start struct {
	Args   []string
	Dir    string
	DirErr error   // why Dir is not known
	Umask  *int    // nil leaves it as it is
	Rights *Rights // nil if they were not recorded; they are compared, never regained

	later string // the working directory when Get was called
}

var process struct {
	sync.Mutex
	start   *Start // nil before Record
	env     []string
	clean   bool
	foreign []int          // PIDs of children that the application has not started
	hangUps chan os.Signal // nil unless CatchHangUp is in effect
}

// Record notes how this process was started. Only the first call counts.
func Record() {
	process.Lock()
	defer process.Unlock()
	if process.start != nil {
		return
	}
	s := now()
	s.Umask, s.Rights = readUmask(), CurrentRights()
	process.start, process.env = &s, initialEnviron()
	for _, c := range children.List() {
		process.foreign = append(process.foreign, c.PID)
	}
}

func now() Start {
	dir, err := os.Getwd()
	return Start{Args: slices.Clone(os.Args), Dir: dir, DirErr: err}
}

// Get returns what Record has noted, or else the present arguments and working directory.
func Get() Start {
	present := now()
	process.Lock()
	defer process.Unlock()
	if process.start == nil {
		return present
	}
	s := *process.start
	s.later = present.Dir
	return s
}

// WorkDir returns the directory in which the next program starts. That is Dir, unless it
// cannot be entered any more and the application had left it before Get: a server that is
// started in /root, changes to /srv/app and drops its rights can start again in /srv/app.
func (s Start) WorkDir() (string, error) {
	err := s.DirErr
	if err == nil {
		err = enterable(s.Dir)
	}
	if err != nil && s.later != "" && enterable(s.later) == nil {
		return s.later, nil
	}
	return s.Dir, err
}

// AddChild notes that the library has started the child process pid.
func AddChild(pid int) {
	process.Lock()
	defer process.Unlock()
	process.foreign = append(process.foreign, pid)
}

// Children returns the running child processes that the application has started. It leaves
// out those of the library, and those that were there before main, such as the log pipe of a
// start script.
func Children() []children.Child {
	all := children.List()
	process.Lock()
	defer process.Unlock()
	return slices.DeleteFunc(all, func(c children.Child) bool { return c.Ended || slices.Contains(process.foreign, c.PID) })
}
