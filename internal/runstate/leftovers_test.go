package runstate

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/tracking"
)

func TestDecodeRunDropsWhatBelongsToAnotherRun(t *testing.T) {
	const stored = `{"format":1,"id":%[1]q,"status":"working","data":{"run":"A"},"wave":{"of":"A"},"fetch":{"of":"A"},"back":{"of":"A"},` +
		`"fleet":{"set_by":%[1]q,"terms":{"of":"A"}}}`

	for _, want := range []Run{{
		Format: Format,
		ID:     "A",
		Status: tracking.Working,
		Data:   tracking.DataOutcome{Run: "A"},
		Wave:   Wave{Of: "A"},
		Fetch:  Fetch{Of: "A"},
		Back:   Back{Of: "A"},
		Fleet:  FleetState{SetBy: "A", Terms: Terms{Of: "A"}},
	}, {
		Format: Format,
		ID:     "B",
		Status: tracking.Working,
		Fleet:  FleetState{SetBy: "B"},
	}} {
		got, err := DecodeRun(fmt.Appendf(nil, stored, want.ID))
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("run %s (-want +got):\n%s", want.ID, diff)
		}
	}
}

func TestDecodeRunDropsTheRollbackOfARemovedRun(t *testing.T) {
	run, err := DecodeRun([]byte(`{"format":1,"id":"A","back":{"of":"A","run":"B"}}`))

	if err != nil || run.GoesBack() {
		t.Errorf("got the queued rollback %+v, %v; want none", run.Back, err)
	}
}
