package rollout

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/tracking"
)

// Every row has the JSON key that it declares, and every field of a rollout has a row and survives Resolve.
func TestTableMatchesFields(t *testing.T) {
	limits := 0
	for i := range new(Options).Table() {
		var all Options
		o := all.Table()[i]
		switch {
		case o.Text != nil:
			*o.Text = "2"
		case o.List != nil:
			*o.List = []string{"2"}
		case o.Bool != nil:
			*o.Bool = true
		case o.Count != nil:
			*o.Count = 2
		default:
			*o.Span = 2
		}
		if body, _ := json.Marshal(all); o.Key != "" && !strings.HasPrefix(string(body), `{"`+o.Key+`":`) {
			t.Errorf("--%s has the key %q, but is encoded as %s", o.Flag, o.Key, body)
		}
		if o.InRollout() {
			limits++
			if r, zero := all.Rollout, (tracking.Rollout{}); Resolve(r, zero) != r || Resolve(zero, r) != r {
				t.Errorf("Resolve drops --%s", o.Flag)
			}
		}
	}
	if fields := reflect.TypeFor[tracking.Rollout]().NumField() - 1; limits != fields { // without Extra
		t.Errorf("the table has %d of the %d fields of a rollout", limits, fields)
	}
}
