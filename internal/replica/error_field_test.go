package replica

import (
	"encoding/json"
	"io/fs"
	"testing"
	"time"
)

// A reply is a result of Apply that has its error in a field.
type reply struct {
	At  time.Time
	err error
}

func TestHasErrorField(t *testing.T) {
	type exported struct{ Err error }
	type concrete struct{ Err *fs.PathError }
	type nested struct{ reply }
	type shared struct{ Job *reply }

	for name, test := range map[string]struct {
		result any
		want   bool
	}{
		"nil":                      {result: nil},
		"no struct":                {result: []byte("reply")},
		"a nil pointer":            {result: (*reply)(nil)},
		"no error":                 {result: &reply{At: time.Now()}},
		"a nil concrete error":     {result: concrete{}},
		"behind another pointer":   {result: shared{Job: &reply{err: errRejected}}},
		"an unexported field":      {result: reply{err: errRejected}, want: true},
		"a pointer to a struct":    {result: &exported{Err: errRejected}, want: true},
		"a concrete type of error": {result: concrete{Err: &fs.PathError{}}, want: true},
		"a nested struct":          {result: nested{reply{err: errRejected}}, want: true},
	} {
		if got := hasErrorField(test.result); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestErrorFieldCountsOnlyBetweenReplicasThatSeeIt(t *testing.T) {
	seventhIs := func(result any) Rejections {
		o := New(nil, true)
		o.Applied(6, nil)
		o.Applied(7, result)
		return o.Rejections()
	}
	var olderLibrary Rejections
	if err := json.Unmarshal([]byte(`{"since":5,"last":7}`), &olderLibrary); err != nil {
		t.Fatal(err)
	}
	inField := seventhIs(reply{err: errRejected})

	for name, test := range map[string]struct {
		own, other               Rejections
		wantDiverged, wantShared uint64
	}{
		"the other has applied it":        {own: inField, other: seventhIs(reply{}), wantDiverged: 7},
		"both have it in a field":         {own: inField, other: inField, wantShared: 7},
		"the other has a plain error":     {own: inField, other: seventhIs(errRejected), wantShared: 7},
		"this one has a plain error":      {own: seventhIs(errRejected), other: inField, wantShared: 7},
		"the other sees no fields":        {own: inField, other: olderLibrary},
		"the other sees only plain error": {own: seventhIs(errRejected), other: olderLibrary, wantDiverged: 7},
	} {
		diverged, shared := test.own.Compare(test.other)
		if diverged != test.wantDiverged || shared != test.wantShared {
			t.Errorf("%s: diverged %d and shared %d, want %d and %d", name, diverged, shared, test.wantDiverged, test.wantShared)
		}
	}
}

// The baseline of an older library version has no such failures, so every conflict would count against the next release.
func TestErrorFieldIsNoFailureForTheBaseline(t *testing.T) {
	o := New(nil, true)
	o.Applied(1, reply{err: errRejected})
	if succeeded, failed := o.Counts(); succeeded != 1 || failed != 0 || o.Rejected() != 1 {
		t.Errorf("%d succeeded, %d failed, %d rejected", succeeded, failed, o.Rejected())
	}
}
