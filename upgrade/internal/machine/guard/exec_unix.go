//go:build unix

package guard

import "syscall"

// ExecAgain starts the program at the path in place of this process, as this one
// was started and with env. It returns only if that failed.
func (s *Started) ExecAgain(env []string) error {
	dir, err := s.Start.WorkDir()
	if err != nil {
		dir = "" // one that was removed must not keep the program from starting
	}
	// No child is forked meanwhile that would inherit what is passed on.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return s.Start.Exec(s.Program.Path, dir, env)
}

// closeAllOnExec makes the next exec also close the descriptors that were opened without close-on-exec, as C code does.
func closeAllOnExec() {
	const maxDescriptors = 1 << 20 // the default of fs.nr_open on Linux
	var limit syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	for fd := syscall.Stderr + 1; fd <= int(min(limit.Cur, maxDescriptors)); fd++ {
		syscall.CloseOnExec(fd)
	}
}
