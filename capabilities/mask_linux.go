package capabilities

import (
	"fmt"
	"strings"

	"github.com/syndtr/gocapability/capability"
)

// String returns the names of the capabilities in setcap's format, such as cap_net_bind_service,cap_net_raw. It returns
// "" for the empty set.
func (s Set) String() string {
	var names []string
	for i := range capability.Cap(64) {
		if s&(1<<i) != 0 {
			names = append(names, nameOf(i))
		}
	}
	return strings.Join(names, ",")
}

// OfFile returns the permitted capabilities of the file at path. A process gains them by executing the file, within the
// limits that its bounding set and no_new_privs impose.
func OfFile(path string) (Set, error) {
	s, err := read(path)
	if err != nil {
		return 0, fmt.Errorf("capabilities: %w", err)
	}
	return Set(s.permitted), nil
}
