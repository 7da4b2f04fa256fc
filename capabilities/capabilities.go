package capabilities

import (
	"cmp"
	"context"
	"errors"
	"time"
)

// Errors that explain why capabilities cannot be copied. They are returned wrapped, with advice for the operator.
var (
	// ErrNoNewPrivileges means that the process runs with Linux's no_new_privs flag, so no child process can gain
	// privileges, not even sudo.
	ErrNoNewPrivileges = errors.New("no-new-privileges is set")

	// ErrPassword means that [File.Command] asked for a password, which a server cannot enter.
	ErrPassword = errors.New("a password is required")

	// ErrNamespaced means that the capabilities are valid only in a user namespace. [File.Command] cannot write such
	// capabilities.
	ErrNamespaced = errors.New("capabilities belong to a user namespace")

	// ErrDiffer means that the capabilities read back after a copy differ from those of the source file.
	ErrDiffer = errors.New("capabilities differ from those of the source")
)

// A Copier copies Linux file capabilities from one file to another. An upgrade uses it to give the new binary the
// capabilities of the installed one.
//
// Implementations must return promptly once ctx is done, with an error that wraps its cause. A call whose ctx is
// already done changes nothing. Package capabilitiestest tests this contract.
type Copier interface {
	// Copy gives dst exactly the capabilities of src, and verifies them by reading them back. It returns nil without
	// changing dst if the capabilities are already equal, if neither file has any, or if the operating system does not
	// support them.
	//
	// Writing to dst afterwards, or changing its owner, clears the capabilities; chmod, rename and link keep them.
	// After an error, dst may have no capabilities, its old ones or those of src, and must not be installed.
	Copy(ctx context.Context, dst, src string) error

	// Check is a dry run of Copy. It returns nil if Copy(ctx, dst, src) is expected to succeed, and otherwise an error
	// that explains what is missing. It leaves no changes behind.
	//
	// Pass the same dst as to the later Copy, because a sudoers rule may permit only that path. If dst does not exist,
	// Check creates it temporarily. An existing dst is not changed: it passes if it has the capabilities of src, and
	// otherwise the error wraps fs.ErrExist. Check must not run while dst is being prepared.
	Check(ctx context.Context, dst, src string) error
}

// DefaultCommand is the command that sets capabilities if [File.Command] is empty.
const DefaultCommand = "sudo -n setcap"

// commandLimit is the timeout for one run of the command, even if the context has a later deadline.
const commandLimit = 30 * time.Second

// File is the standard [Copier]. It writes the file's extended attribute directly if the process is root or has
// CAP_SETFCAP, and otherwise runs Command. The zero value is ready to use. On operating systems without file
// capabilities it does nothing.
type File struct {
	// Command is the command line that sets capabilities when the process lacks the permission to do so. If empty,
	// [DefaultCommand] is used.
	//
	// The line is split into words by shell rules, but runs without a shell. Two arguments are appended: the
	// capabilities in the format of cap_from_text(3), such as cap_net_bind_service=ep, and the path. The command gets
	// no terminal and no input, and times out after 30 seconds.
	Command string
}

var _ Copier = File{}

func (f File) command() string { return cmp.Or(f.Command, DefaultCommand) }
