package upgradecmd

import (
	"errors"
	"fmt"
	"syscall"
)

// outliveReader keeps the command alive if the reader of its output goes away, as after a lost SSH connection or in
// "| head". Otherwise Go ends the process at its next line: after a drain has made its reservation, between an upload
// and the start of its run, or while put-back has suspended a server.
//
// Only status still dies, because it changes nothing, and its watch may never end.
func (s *session) outliveReader() (stop func()) {
	if s.cmd.Name() == "status" || s.Unread == nil {
		return func() {}
	}

	// Unlike signal.Ignore, a subscription can be undone, and a server that put-back starts does not inherit it.
	_, stop = s.Unread()
	return stop
}

// fail records the first output error, which finish reports.
func (s *session) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed == nil {
		s.failed = err
	}
}

// ignoreOutputFailure lets the command succeed whatever becomes of its output, because its exit code is its result.
func (s *session) ignoreOutputFailure() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outputOptional = true
}

// outputFailure returns an error if the command could not write output that somebody expects, which makes it fail.
func (s *session) outputFailure() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	readerLeft := errors.Is(s.failed, syscall.EPIPE)
	if s.failed == nil || readerLeft || s.outputOptional {
		return nil
	}
	return fmt.Errorf("write the result: %w", s.failed)
}
