package upgrade_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	. "github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// A member that cannot read its journal cannot be upgraded. Check reports that on every member, consistently with
// Start.
func TestJournalOfAnotherMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCluster(t, "m1", "m2", "m3")
		if c, err := f.At("m1").Check(t.Context(), api.CheckOptions{}); err != nil || !c.Ready {
			t.Fatalf("%+v, %v", c.Checks, err)
		}
		Stage(t, f.At("m1"), "1.1.0")
		f.At("m3").Guard.Journal.Refuse(errors.New("it is damaged"))
		c, err := f.At("m1").Check(t.Context(), api.CheckOptions{})
		if k := CheckOf(c.Checks, "m3", "journal"); err != nil || c.Ready || k.Result != api.Fail ||
			k.Seen != "it is damaged" || k.Fix.Text == "" {
			t.Errorf("ready: %v, %+v, %v", c.Ready, k, err)
		}
		_, err = f.At("m1").Start(t.Context(), StartOptions{})
		if no := WantRefusal(t, err, NotReady, "PrerequisiteFailed"); no.Member != "m3" || !strings.Contains(no.Message, "journal on m3") {
			t.Errorf("%+v", no)
		}
	})
}
