package restart

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// inputWarnings warns of input that the next binary could not read again, such as a passphrase from a pipe. Neither
// that binary nor a rollback would start without it.
func (s *Sockets) inputWarnings() (list []error) {
	warn := func(source string) {
		list = append(list, fixable{
			error: fmt.Errorf("%s can be read only once: if the server needs it to start, "+
				"neither the new binary nor the old one will", source),
			text: "Start the server with such input in a file that it opens by name, " +
				"or with </dev/null if it reads none.",
		})
	}

	if isSpentPipe(unix.Stdin) || wasReadFrom(unix.Stdin) {
		warn("standard input")
	}
	for _, arg := range s.start.Args {
		if fd, ok := descriptorNamedBy(arg); ok && fd > unix.Stderr && isSpentPipe(fd) {
			warn("the pipe /dev/fd/" + strconv.Itoa(fd))
		}
	}
	return list
}

// descriptorNamedBy returns the descriptor in an argument such as --key=/dev/fd/63, which a shell makes of <(command).
func descriptorNamedBy(arg string) (fd int, ok bool) {
	for _, dir := range []string{"/dev/fd/", "/proc/self/fd/"} {
		if _, number, found := strings.Cut(arg, dir); found {
			fd, err := strconv.Atoi(number)
			return fd, err == nil
		}
	}
	return 0, false
}

// isSpentPipe reports whether fd reads from a pipe that has no writer left.
func isSpentPipe(fd int) bool {
	if !hasFileType(fd, unix.S_IFIFO) {
		return false
	}
	state := []unix.PollFd{{Fd: int32(fd)}}
	_, err := unix.Poll(state, 0)
	return err == nil && state[0].Revents&unix.POLLHUP != 0
}

// wasReadFrom reports whether fd is a file that is no longer at its beginning. The next binary inherits that position.
func wasReadFrom(fd int) bool {
	if !hasFileType(fd, unix.S_IFREG) {
		return false
	}
	position, err := unix.Seek(fd, 0, io.SeekCurrent)
	return err == nil && position > 0
}

func hasFileType(fd int, fileType uint32) bool {
	var stat unix.Stat_t
	return unix.Fstat(fd, &stat) == nil && stat.Mode&unix.S_IFMT == fileType
}
