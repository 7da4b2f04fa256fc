//go:build amd64 || arm64

//lint:file-ignore U1000 staticcheck does not read the assembly that uses the constants.

package sigaction

import (
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// The handler in mark_linux_*.s uses these constants.
const (
	sysOpenat = unix.SYS_OPENAT
	sysWrite  = unix.SYS_WRITE
	sysClose  = unix.SYS_CLOSE

	currentDir = unix.AT_FDCWD
	openFlags  = unix.O_WRONLY | unix.O_APPEND | unix.O_NOFOLLOW | unix.O_NONBLOCK | unix.O_CLOEXEC
)

// A marker is the state of the handler, which is as global as the signals of a process.
type marker struct {
	path atomic.Pointer[byte]         // NUL-terminated; nil while marking is off
	next [syscall.SIGTERM + 1]uintptr // the handlers that were installed before, by signal
	mark byte

	mu    sync.Mutex
	paths []*byte // keeps the garbage collector from freeing a path that the handler is reading
}

var stops marker

// markingHandler returns the address of the handler, which appends stops.mark to the file stops.path, and then jumps to
// the signal's handler in stops.next. It is written in assembly, because Go code cannot run before the runtime's own
// handler. Package os/signal documents that another handler may call the runtime's.
func markingHandler() uintptr

// MarkStops makes each SIGTERM and SIGINT append mark to the file at path, if that exists. The byte is written before
// any Go code learns of the signal, which then has its usual effect. So even a process that exits at once leaves the
// mark. An empty path turns marking off.
//
// A signal that is ignored is not marked. If the application may have begun to handle it since, call MarkStops again.
func MarkStops(path string, mark byte) {
	stops.mu.Lock()
	defer stops.mu.Unlock()

	name, err := syscall.BytePtrFromString(path)
	if path == "" || err != nil {
		stops.path.Store(nil)
		return
	}
	stops.mark = mark
	stops.paths = append(stops.paths, name) // keeps name alive, since a handler may read it after it is replaced
	stops.path.Store(name)

	wrapHandler(syscall.SIGTERM)
	wrapHandler(syscall.SIGINT)
}

// RenewMarks installs the marking handler again if signal.Ignore has removed it, unless marking is off.
func RenewMarks() {
	stops.mu.Lock()
	defer stops.mu.Unlock()
	if stops.path.Load() != nil {
		wrapHandler(syscall.SIGTERM)
		wrapHandler(syscall.SIGINT)
	}
}

// PauseMarks turns marking off until resume is called.
func PauseMarks() (resume func()) {
	path := stops.path.Swap(nil)
	return func() { stops.path.CompareAndSwap(nil, path) }
}

// wrapHandler installs the marking handler in front of the current handler of sig, if there is one.
func wrapHandler(sig syscall.Signal) {
	var current action
	if set(sig, nil, &current) != nil {
		return
	}
	if current.handler == defaultHandler || current.handler == ignoreHandler {
		return
	}

	// The runtime installs its handler again after signal.Ignore and signal.Notify, and that is wrapped again. Any other
	// handler may be that of a C library which calls the marking handler, and the two would then call each other.
	wrappedBefore := stops.next[sig] != 0
	if wrappedBefore && current.handler != stops.next[sig] {
		return
	}

	stops.next[sig] = current.handler
	current.handler = markingHandler()
	_ = set(sig, &current, nil)
}
