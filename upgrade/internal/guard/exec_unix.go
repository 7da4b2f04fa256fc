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
