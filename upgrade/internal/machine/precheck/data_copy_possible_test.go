package precheck

import (
	"errors"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
)

func TestDataCopyWarnsOfALink(t *testing.T) {
	need := datafiles.Needs{Links: []string{"/srv/store/db"}, EarlierCopies: true}
	m := Machine{Data: func() datafiles.Needs { return need }}
	for _, earlier := range []bool{false, true} {
		m.NextIsLegacy = func() bool { return earlier }
		f := m.dataCopy(t.Context())
		if f.Result != api.Fail || !f.Warns || !strings.Contains(f.Seen, `"/srv/store/db"`) ||
			strings.Contains(f.Seen, "earlier version") != earlier {
			t.Errorf("earlier library %v: %+v", earlier, f)
		}
	}
	need.Obstacle = errors.New("permission denied")
	if f := m.dataCopy(t.Context()); f.Result != api.Fail || f.Warns {
		t.Errorf("the warning hides a blocker: %+v", f)
	}
}
