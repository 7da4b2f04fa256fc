package startup

import (
	"os"
	"slices"
	"sync"

	"github.com/leaderlast/leaderlast/internal/children"
)

// A Start describes how a process was started. For the environment, see [Environ].
type Start struct {
	Args       []string
	Dir        string
	DirErr     error       // why Dir is not known
	Umask      *int        // nil leaves the umask unchanged
	Privileges *Privileges // nil if they were not recorded; they are compared, never regained

	currentDir string // the working directory when Get was called
}

var process struct {
	sync.Mutex
	start   *Start // nil before Record
	env     []string
	foreign []int          // PIDs of children that the application has not started
	hangUps chan os.Signal // nil unless CatchHangUp is in effect

	forkOnce sync.Once
	forks    chan func() // read by runForks
}

// Record saves the arguments, environment, working directory, umask, privileges and existing children of this process.
// Only the first call has an effect.
func Record() {
	process.Lock()
	defer process.Unlock()
	if process.start != nil {
		return
	}

	start := currentState()
	start.Umask = readUmask()
	start.Privileges = CurrentPrivileges()
	process.start = &start
	process.env = initialEnviron()
	for _, c := range children.List() {
		process.foreign = append(process.foreign, c.PID)
	}
}

func currentState() Start {
	dir, err := os.Getwd()
	return Start{Args: slices.Clone(os.Args), Dir: dir, DirErr: err}
}

// Get returns the state saved by [Record], or the current arguments and working directory if Record was not called.
func Get() Start {
	present := currentState()
	process.Lock()
	defer process.Unlock()
	if process.start == nil {
		return present
	}
	s := *process.start
	s.currentDir = present.Dir
	return s
}

// WorkDir returns the directory in which to start the next binary. It prefers Dir. If Dir is no longer accessible, it
// uses the working directory at the time of [Get]. For example, a server that starts in /root, changes to /srv/app and
// drops its privileges restarts in /srv/app.
func (s Start) WorkDir() (string, error) {
	err := s.DirErr
	if err == nil {
		err = enterable(s.Dir)
	}
	if err != nil && s.currentDir != "" && enterable(s.currentDir) == nil {
		return s.currentDir, nil
	}
	return s.Dir, err
}

// AddChild notes that the library has started the child process pid. [Children] then does not list it as one of the
// application's.
func AddChild(pid int) {
	process.Lock()
	defer process.Unlock()
	process.foreign = append(process.foreign, pid)
}

// Children returns the running child processes that the application has started. It leaves
// out those of the library, and those that were there before main, such as the log pipe of a
// start script.
func Children() []children.Child { return OfApplication(children.List()) }

// OfApplication returns the members of all that Children would return. It may change all.
func OfApplication(all []children.Child) []children.Child {
	process.Lock()
	defer process.Unlock()
	return slices.DeleteFunc(all, func(c children.Child) bool { return c.Ended || slices.Contains(process.foreign, c.PID) })
}
