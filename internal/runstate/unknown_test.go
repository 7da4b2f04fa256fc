package runstate

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/tracking"
)

// objectsIn adds every object of the decoded JSON value v to found, by its path.
func objectsIn(v any, path string, found map[string]map[string]any) {
	switch v := v.(type) {
	case map[string]any:
		found[path] = v
		for name, field := range v {
			objectsIn(field, path+"."+name, found)
		}
	case []any:
		for i, element := range v {
			objectsIn(element, fmt.Sprintf("%s[%d]", path, i), found)
		}
	}
}

// The objects are found by reflection, so a new type is tested as soon as the record uses it.
func TestEveryObjectKeepsUnknownFields(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	var codec RunCodec
	keepsUnknownFields(t, "run", DecodeRun, Run.Encode)
	keepsUnknownFields(t, "RunCodec", codec.Decode, codec.Encode)
	keepsUnknownFields(t, "plan", DecodePlan, Plan.Encode)
	keepsUnknownFields(t, "report", DecodeReport, Report.Encode)
	keepsUnknownFields(t, "history", DecodeHistory, History.Encode)
}

func keepsUnknownFields[T any](t *testing.T, name string, decode func([]byte) (T, error), encode func(T) ([]byte, error)) {
	var value T
	fill(reflect.ValueOf(&value).Elem())
	reflect.ValueOf(&value).Elem().FieldByName("Format").SetInt(Format)
	data, err := encode(value)
	if err != nil {
		t.Fatal(err)
	}
	var document any
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if err := d.Decode(&document); err != nil {
		t.Fatal(err)
	}
	survives := func(t *testing.T) {
		compact, _ := json.Marshal(document)
		indented, _ := json.MarshalIndent(document, "", " ")
		for _, data := range [][]byte{compact, indented} {
			for range 2 { // the second pass reads the field order of this release
				value, err := decode(data)
				if err == nil {
					data, err = encode(value)
				}
				if err != nil {
					t.Fatal(err)
				}
				same(t, data, compact)
			}
		}
	}
	objects := map[string]map[string]any{}
	objectsIn(document, name, objects)
	for _, path := range slices.Sorted(maps.Keys(objects)) {
		objects[path]["future"] = map[string]any{"in": path, "log": []any{json.Number("12345678901234567890123")}}
		t.Run(path, survives)
		delete(objects[path], "future")
	}
	for path, object := range objects {
		object["future"] = path
	}
	t.Run(name+" everywhere", survives)
}

// Released binaries read a Gist only from the fields before the transcript.
func TestUnknownFieldsKeepTheOrder(t *testing.T) {
	r := Run{Status: tracking.Working, Turns: []tracking.Turn{{Member: "m1"}}, Log: []tracking.Line{{Seq: 1}},
		Extra: `{"future":1}`}
	data, err := r.Encode()
	if head, _, _ := bytes.Cut(data, logField); err != nil || !bytes.Contains(head, []byte(`"turns":`)) {
		t.Errorf("the turns do not precede the transcript: %s, %v", data, err)
	}
}

// An object that is omitted when empty is still written if it has only unknown fields.
func TestObjectWithOnlyUnknownFields(t *testing.T) {
	const rollout = `"rollout":{"max_errors":"1%"}`
	plan, err := DecodePlan([]byte(`{"format":1,"rules":{` + rollout + `}}`))
	if err != nil {
		t.Fatal(err)
	}
	if data, err := plan.Encode(); err != nil || !bytes.Contains(data, []byte(rollout)) {
		t.Errorf("encoded as %s, %v", data, err)
	}
}

// Requests, the feed policy and configuration files use these types too, and reject typing errors.
func TestStrictOutsideTheRecord(t *testing.T) {
	for _, v := range []any{new(tracking.Rollout), new(tracking.Note)} {
		d := json.NewDecoder(bytes.NewReader([]byte(`{"future":1}`)))
		d.DisallowUnknownFields()
		if d.Decode(v) == nil {
			t.Errorf("a strict decoder accepts an unknown field in %T", v)
		}
	}
}

// Applications compare these types with ==. This fails to compile if one is not comparable.
var (
	_ map[tracking.Rollout]bool
	_ map[Failure]bool
	_ map[tracking.Note]bool
	_ map[RunNote]bool
	_ map[tracking.DataOutcome]bool
	_ map[Lack]bool
	_ map[Checked]bool
	_ map[Rejoin]bool
	_ map[Presence]bool
)

func TestGistWithUnknownFields(t *testing.T) {
	const turns, log = `"turns":[{"member":"m1"}]`, `"log":[{"seq":1}]`
	for name, run := range map[string]string{
		"sorted by a released binary": `{"format":1,"future":1,"id":"r",` + log + `,"status":"working",` + turns + `}`,
		"a nested field named log":    `{"format":1,"id":"r","status":"working","data":{"a":1,"log":[]},` + turns + `,` + log + `}`,
		"a list after the transcript": `{"format":1,"id":"r","status":"working",` + turns + `,` + log + `,"future":[]}`,
	} {
		if g, err := DecodeGist([]byte(run)); err != nil || g.Status != tracking.Working || !g.Names("m1") {
			t.Errorf("%s: got %+v, %v", name, g, err)
		}
	}
}
