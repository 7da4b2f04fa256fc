//go:build !unix

package restart

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"syscall"
)

// These are stubs for platforms on which descriptors are not inherited, so every socket is opened anew.

// adopt returns nil, because this platform inherits no descriptors from a previous binary.
func adopt(int) *inheritedFile { return nil }

// isInheritedFD returns false, because this platform inherits no descriptors from a previous binary.
func isInheritedFD(int) bool { return false }

// close does nothing, because this platform has no inherited descriptors to close.
func (h *inheritedFile) close() {}

// open always fails, because this platform has no inherited descriptors to return as files.
func (h *inheritedFile) open() (*os.File, error) { return nil, errors.ErrUnsupported }

// dupFile always fails, because duplicating a file descriptor is implemented only on Unix.
func dupFile(*os.File, string) (*os.File, error) { return nil, errors.ErrUnsupported }

// spareOf returns no duplicate of the socket, because this platform cannot pass it to the next binary.
func spareOf(syscall.Conn) (*os.File, error) { return nil, nil }

// inspect does nothing, because this platform has no inherited sockets whose type and address it could look up.
func (h *inheritedFile) inspect() {}

// hasUnread returns false, because peeking at a socket's pending data is implemented only on Unix.
func hasUnread(net.Conn) bool { return false }

// mayExecute returns nil, because the permission to execute a file is checked in advance only on Unix.
func mayExecute(string) error { return nil }

// idOf returns the zero ID, because device and inode numbers are read only on Unix.
func idOf(fs.FileInfo) fileID { return fileID{} }
