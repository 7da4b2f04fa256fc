package swap

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/leaderlast/leaderlast/internal/durable"
)

// modeBits are the bits that chmod can set. They are copied from the old file, never from an archive.
const modeBits = fs.ModePerm | fs.ModeSetuid | fs.ModeSetgid | fs.ModeSticky

// copyMetadata gives f the owner, mode and extended attributes of like, in an order in which no step undoes another. It
// does not copy capabilities. name is the path of like, for messages.
func (s *swap) copyMetadata(f, like durable.File, name string) error {
	old, err := like.Stat()
	if err != nil {
		return err
	}

	if err := s.copyOwner(f, old, name); err != nil {
		return err
	}
	if err := f.Chmod(old.Mode & modeBits); err != nil {
		return err
	}
	if err := s.copyXattrs(f, like, name); err != nil {
		return err
	}

	// The kernel may drop a bit without an error.
	now, err := f.Stat()
	if err != nil {
		return err
	}
	if now.Mode&modeBits != old.Mode&modeBits {
		return fmt.Errorf("mode %v cannot be kept, it came out as %v: %w", old.Mode, now.Mode, fs.ErrPermission)
	}
	return nil
}

// copyOwner gives f the owner and group of old, as far as the kernel permits. A refusal only adds a note, unless it
// would change the effect of a setuid or setgid bit.
func (s *swap) copyOwner(f durable.File, old durable.Info, name string) error {
	now, err := f.Stat()
	if err != nil {
		return err
	}
	if now.UID == old.UID && now.GID == old.GID {
		return nil
	}

	err = f.Chown(old.UID, old.GID)
	if refused(err) && now.GID != old.GID {
		// An unprivileged owner may still assign the file to one of their own groups.
		err = f.Chown(-1, old.GID)
	}
	if err != nil && !refused(err) {
		return err
	}

	return s.checkCopiedOwner(f, old, name)
}

// checkCopiedOwner adds a note if f has not got the owner and group of old, the file at the path name. It returns an
// error instead if the difference changes the effect of a setuid or setgid bit.
func (s *swap) checkCopiedOwner(f durable.File, old durable.Info, name string) error {
	now, err := f.Stat()
	if err != nil {
		return err
	}
	if now.UID == old.UID && now.GID == old.GID {
		return nil
	}

	changesSetuid := old.Mode&fs.ModeSetuid != 0 && now.UID != old.UID
	changesSetgid := old.Mode&fs.ModeSetgid != 0 && now.GID != old.GID
	if changesSetuid || changesSetgid {
		return fmt.Errorf("%s is setuid or setgid, and its owner %d:%d cannot be kept: %w",
			name, old.UID, old.GID, fs.ErrPermission)
	}
	s.note("%s belonged to %d:%d; the kernel does not let this process keep that, so the new file belongs to %d:%d.",
		filepath.Base(name), old.UID, old.GID, now.UID, now.GID)
	return nil
}

const (
	attrIMA        = "security.ima" // IMA and EVM signatures are valid only for the old content
	attrEVM        = "security.evm"
	attrCapability = "security.capability" // set by the Copier
	attrSELinux    = "security.selinux"    // set by the SELinux policy
)

// copyXattrs makes the extended attributes of f match those of like, except for capabilities and the attributes of IMA,
// EVM and SELinux. name is the path of like, for messages.
func (s *swap) copyXattrs(f, like durable.File, name string) error {
	want, err := like.Xattrs()
	if err != nil {
		return err
	}
	have, err := f.Xattrs()
	if err != nil {
		return err
	}

	// The SELinux policy labels the new file, so a different label is only reported.
	if !bytes.Equal(want[attrSELinux], have[attrSELinux]) {
		oldLabel := bytes.TrimRight(want[attrSELinux], "\x00")
		newLabel := bytes.TrimRight(have[attrSELinux], "\x00")
		s.note("the security label of %s was %q and that of the new file is %q; "+
			"run restorecon on it if the policy requires another.", filepath.Base(name), oldLabel, newLabel)
	}

	// IMA and EVM signatures are valid only for the old content. Capabilities are copied in a later step.
	for _, skip := range []string{attrIMA, attrEVM, attrCapability, attrSELinux} {
		delete(want, skip)
		delete(have, skip)
	}

	return s.applyXattrs(f, have, want, name)
}

// applyXattrs changes the extended attributes of f from have to want. It may add entries to the map want. If the kernel
// refuses an attribute, applyXattrs adds a note instead of failing. name is the path to use in that note.
func (s *swap) applyXattrs(f durable.File, have, want map[string][]byte, name string) error {
	// Remove the attributes that only f has, by setting them to nil. An ACL that f has inherited from its directory
	// could otherwise grant permissions that the old file did not.
	for attr := range have {
		if _, ok := want[attr]; !ok {
			want[attr] = nil
		}
	}

	for _, attr := range slices.Sorted(maps.Keys(want)) {
		value := want[attr] // nil removes the attribute
		current, isSet := have[attr]
		if isSet && value != nil && bytes.Equal(current, value) { // f already has the wanted value
			continue
		}

		err := f.SetXattr(attr, value)
		switch {
		case refused(err):
			s.note("extended attribute %s of %s cannot be kept: %v.", attr, filepath.Base(name), errors.Unwrap(err))
		case err != nil:
			return err
		}
	}
	return nil
}

// refused reports whether err means that an operation is forbidden or unsupported, as opposed to an I/O failure.
func refused(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) ||
		errors.Is(err, syscall.EINVAL) // an id that the user namespace does not know
}
