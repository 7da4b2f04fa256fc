package cluster

import (
	"fmt"
	"io/fs"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A MemberID identifies a member for as long as it belongs to its cluster, across restarts and upgrades. Use the name
// that your cluster already has for it, such as host:port. [MemberID.Check] validates an ID.
type MemberID string

// MaxMemberID is the maximum length of a [MemberID] in bytes. It is enough for any host:port.
const MaxMemberID = 512

// Check returns an error that wraps [fs.ErrInvalid] if id is not a valid member ID. A valid ID has 1 to [MaxMemberID]
// bytes of printable UTF-8, so that an operator can read and type it.
func (id MemberID) Check() error {
	hidden := strings.IndexFunc(string(id), func(c rune) bool { return !unicode.IsPrint(c) })
	wrong := ""
	switch {
	case id == "":
		wrong = "it is empty"
	case len(id) > MaxMemberID:
		wrong = fmt.Sprintf("it has %d bytes, more than %d", len(id), MaxMemberID)
	case !utf8.ValidString(string(id)):
		wrong = "it is not UTF-8"
	case hidden >= 0:
		wrong = fmt.Sprintf("the character at byte %d is not printable", hidden)
	default:
		return nil
	}
	return fmt.Errorf("cluster: member ID %.100q: %s: %w", string(id), wrong, fs.ErrInvalid)
}
