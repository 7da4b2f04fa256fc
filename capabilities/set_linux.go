package capabilities

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"github.com/syndtr/gocapability/capability"
	"golang.org/x/sys/unix"
)

const attribute = "security.capability"

// Layout of the attribute, from linux/capability.h (struct vfs_ns_cap_data):
// little-endian words, the first one revision and flags, then permitted and
// inheritable once or twice, then in revision 3 the user id that is root in the
// namespace for which the set holds.
const (
	revisionMask = 0xff000000
	revision1    = 0x01000000
	revision2    = 0x02000000
	revision3    = 0x03000000
	effectiveBit = 0x00000001
)

// A set is the decoded security.capability attribute of a file.
type set struct {
	raw         []byte // as read; nil if the file has none
	permitted   uint64
	inheritable uint64
	effective   bool // applies to all capabilities of the file
	root        uint32
}

// same reports whether s and o grant the same capabilities, even if their attribute revisions differ.
func (s set) same(o set) bool {
	if (s.raw == nil) != (o.raw == nil) {
		return false // only one of the files has the attribute
	}
	sameMasks := s.permitted == o.permitted && s.inheritable == o.inheritable
	return sameMasks && s.effective == o.effective && s.root == o.root
}

// read returns the capabilities of path. It returns the zero set if the file has none or its file system does not
// support them. It reads the attribute directly, because gocapability does not distinguish those cases from a failure.
func read(path string) (set, error) {
	var p [64]byte
	n, err := retryOnEINTR(func() (int, error) { return unix.Getxattr(path, attribute, p[:]) })
	switch {
	case errors.Is(err, unix.ENODATA), errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.ENOSYS):
		return set{}, nil
	case errors.Is(err, unix.EOVERFLOW): // the kernel cannot express it in our namespace
		return set{}, fmt.Errorf("read %s: %w", path, ErrNamespaced)
	case err != nil:
		return set{}, &fs.PathError{Op: "read capabilities", Path: path, Err: err}
	}
	s, err := decode(p[:n])
	if err != nil {
		return set{}, fmt.Errorf("read %s: %w", path, err)
	}
	return s, nil
}

// decode parses the raw security.capability attribute.
func decode(p []byte) (set, error) {
	if len(p) < 4 {
		return set{}, fmt.Errorf("attribute of %d bytes", len(p))
	}

	// The attribute consists of 32-bit words. The first holds the flags and the revision, which determines the size.
	word := func(i int) uint64 { return uint64(binary.LittleEndian.Uint32(p[4*i:])) }
	revision := word(0) & revisionMask
	sizes := map[uint64]int{revision1: 12, revision2: 20, revision3: 24}
	if size, known := sizes[revision]; !known || len(p) != size {
		return set{}, fmt.Errorf("attribute of revision %d and %d bytes is unknown", revision>>24, len(p))
	}

	s := set{
		raw:         append([]byte{}, p...),
		effective:   word(0)&effectiveBit != 0,
		permitted:   word(1),
		inheritable: word(2),
	}
	if revision != revision1 { // later revisions add the capabilities 32 to 63
		s.permitted |= word(3) << 32
		s.inheritable |= word(4) << 32
	}
	if revision == revision3 { // this revision adds the root user of a user namespace
		s.root = uint32(word(5))
	}
	return s, nil
}

// text formats s, the capabilities of the file at path, as an argument for setcap. It returns "" if the file has none.
func text(path string, s set) (string, error) {
	if s.raw == nil {
		return "", nil // the file has no capability attribute
	}
	if s.root != 0 { // the capabilities apply only in a user namespace
		return "", fmt.Errorf("%s, of root id %d: %w", path, s.root, ErrNamespaced)
	}

	// Read the capabilities again with package capability, which can look up each one separately.
	caps, err := capability.NewFile2(path)
	if err == nil {
		err = caps.Load()
	}
	if err != nil {
		return "", fmt.Errorf("read %s: %w", path, err)
	}
	return setcapClauses(caps), nil
}

// setcapClauses formats caps for setcap. Capabilities with the same flags share a clause, as in
// "cap_net_admin,cap_net_raw=ep".
func setcapClauses(caps capability.Capabilities) string {
	var flagsInOrder []string
	namesByFlags := make(map[string][]string)
	for c := range capability.Cap(64) {
		flags := flagsOf(caps, c)
		if flags == "" {
			continue
		}
		if namesByFlags[flags] == nil {
			flagsInOrder = append(flagsInOrder, flags)
		}
		namesByFlags[flags] = append(namesByFlags[flags], nameOf(c))
	}
	if len(flagsInOrder) == 0 {
		return "=" // the file has the attribute, but it grants nothing
	}

	var clauses []string
	for _, flags := range flagsInOrder {
		clauses = append(clauses, strings.Join(namesByFlags[flags], ",")+"="+flags)
	}
	return strings.Join(clauses, " ")
}

// flagsOf returns setcap's letters for the sets of caps that contain c, such as "ep".
func flagsOf(caps capability.Capabilities, c capability.Cap) string {
	flags := ""
	if caps.Get(capability.EFFECTIVE, c) {
		flags += "e"
	}
	if caps.Get(capability.INHERITABLE, c) {
		flags += "i"
	}
	if caps.Get(capability.PERMITTED, c) {
		flags += "p"
	}
	return flags
}

// nameOf returns the name of c for setcap. If the name is unknown, it returns the number, which setcap also accepts.
func nameOf(c capability.Cap) string {
	if name := c.String(); name != "unknown" {
		return "cap_" + name
	}
	return strconv.Itoa(int(c))
}

func retryOnEINTR(call func() (int, error)) (int, error) {
	for {
		n, err := call()
		if err != unix.EINTR {
			return n, err
		}
	}
}
