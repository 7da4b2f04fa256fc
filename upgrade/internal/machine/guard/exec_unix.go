//go:build unix

package guard

import "syscall"

// ExecAgain replaces this process with the installed binary, reproducing the original start but with the environment
// env. It returns only on failure.
func (s *Started) ExecAgain(env []string) error {
	dir, err := s.Start.WorkDir()
	if err != nil {
		dir = "" // a removed working directory must not prevent the start
	}

	// Block forks, so that no child inherits the descriptors being passed on.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return s.Start.Exec(s.Program.Path, dir, env)
}

// closeAllOnExec makes the next exec also close the descriptors that were opened without close-on-exec, as C code does.
func closeAllOnExec() {
	const maxDescriptors = 1 << 20 // the default of fs.nr_open on Linux
	var limit syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)

	last := int(min(limit.Cur, maxDescriptors))
	for fd := syscall.Stderr + 1; fd <= last; fd++ {
		syscall.CloseOnExec(fd)
	}
}
