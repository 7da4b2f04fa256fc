package precheck

import (
	"errors"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
)

func TestDataCopyWarnsOfALink(t *testing.T) {
	need := datafiles.Needs{Links: []string{"/srv/store/db"}}
	m := Machine{Data: func() datafiles.Needs { return need }}
	f := m.dataCopy(t.Context())
	if f.Result != api.Fail || !f.Warns || !strings.Contains(f.Seen, `"/srv/store/db"`) {
		t.Errorf("got %+v, want a warning that names the link", f)
	}
	need.Obstacle = errors.New("permission denied")
	if f := m.dataCopy(t.Context()); f.Result != api.Fail || f.Warns {
		t.Errorf("the warning hides a blocker: %+v", f)
	}
}
