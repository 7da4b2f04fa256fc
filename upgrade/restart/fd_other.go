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

func adopt(int) *inheritedFile { return nil }

func isInheritedFD(int) bool { return false }

func (h *inheritedFile) close() {}

func (h *inheritedFile) open() (*os.File, error) { return nil, errors.ErrUnsupported }

func dupFile(*os.File, string) (*os.File, error) { return nil, errors.ErrUnsupported }

func spareOf(syscall.Conn) (*os.File, error) { return nil, nil }

func (h *inheritedFile) inspect() {}

func hasUnread(net.Conn) bool { return false }

func mayExecute(string) error { return nil }

func idOf(fs.FileInfo) fileID { return fileID{} }
