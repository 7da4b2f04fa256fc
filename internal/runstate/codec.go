package runstate

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/leaderlast/leaderlast/internal/extrajson"
	"github.com/leaderlast/leaderlast/tracking"
)

// formatPrefix begins every value that this library version writes.
var formatPrefix = fmt.Appendf(nil, `{"format":%d,`, Format)

// checkFormat returns the format number of a stored value. The error wraps ErrFormat if the format is too new, and
// ErrDamaged if the value has none.
func checkFormat(data []byte) (int, error) {
	if plainlyHasCurrentFormat(data) {
		return Format, nil
	}

	var head struct {
		Format json.RawMessage `json:"format"`
	}
	if err := json.Unmarshal(data, &head); err != nil {
		return 0, fmt.Errorf("%w: %w", tracking.ErrDamaged, err)
	}

	var format int
	exact := bytes.Contains(data, []byte(`"format"`)) // encoding/json would also accept "Format"
	if err := json.Unmarshal(head.Format, &format); err != nil || format < 1 || !exact {
		return 0, fmt.Errorf("%w: it has no format", tracking.ErrDamaged)
	}
	if format > Format {
		return format, fmt.Errorf("format %d, this binary knows up to %d: %w", format, Format, tracking.ErrFormat)
	}
	return format, nil
}

// plainlyHasCurrentFormat reports whether data begins with the current format and has no second "format" key, which
// could override it. That spares parsing most values twice, since decoding validates the JSON later.
func plainlyHasCurrentFormat(data []byte) bool {
	return bytes.HasPrefix(data, formatPrefix) && bytes.Count(data, []byte(`"format":`)) == 1
}

// damaged wraps the error from decoding the value of key in ErrDamaged.
func damaged(key string, err error) error {
	return fmt.Errorf("tracking: decode %s: %w: %w", key, tracking.ErrDamaged, err)
}

// checkWritable returns an error if a value was read in a newer format, and so must not be overwritten.
func checkWritable(key string, format int) error {
	if format > Format {
		return fmt.Errorf("tracking: encode %s: format %d, this binary writes %d: %w", key, format, Format,
			tracking.ErrFormat)
	}
	return nil
}

// decodeValue decodes the value of key into a T, which must be a struct with the fields Format and Extra. After an
// error the result is zero, except that it keeps a Format that is too new.
func decodeValue[T any](key string, data []byte) (T, error) {
	var zero T
	if len(data) == 0 {
		return zero, nil
	}
	var v T
	if format, err := checkFormat(data); err != nil {
		reflect.ValueOf(&v).Elem().FieldByName("Format").SetInt(int64(format))
		return v, fmt.Errorf("tracking: decode %s: %w", key, err)
	}
	if err := extrajson.Decode(data, &v); err != nil {
		return zero, damaged(key, err)
	}
	return v, nil
}

// DecodeRun decodes the value stored under [KeyRun]. Empty data yield the zero Run.
//
// The error wraps [tracking.ErrFormat] or [tracking.ErrDamaged]. The returned Run is then zero, except that it keeps a
// newer Format, so that [Run.Encode] refuses to overwrite the value.
func DecodeRun(data []byte) (Run, error) {
	run, err := decodeValue[Run](KeyRun, data)
	run.dropLeftovers()
	return run, err
}

// Encode returns r as JSON in the current [Format], for storing under [KeyRun]. The error wraps [tracking.ErrFormat] if
// r was read in a newer format.
func (r Run) Encode() ([]byte, error) {
	if err := checkWritable(KeyRun, r.Format); err != nil {
		return nil, err
	}
	r.Format = Format
	return extrajson.Encode(r)
}

// DecodePlan decodes the value stored under [KeyPlan]. It handles empty data and errors like [DecodeRun].
func DecodePlan(data []byte) (Plan, error) {
	return decodeValue[Plan](KeyPlan, data)
}

// Encode returns p as JSON, for storing under [KeyPlan]. The error wraps [tracking.ErrFormat] if p was read in a newer
// format.
func (p Plan) Encode() ([]byte, error) {
	if err := checkWritable(KeyPlan, p.Format); err != nil {
		return nil, err
	}
	p.Format = Format
	if p.Members == nil {
		p.Members = []string{}
	}
	return extrajson.Encode(p)
}

// DecodeReport decodes the value stored under a [MemberKey]. It handles empty data and errors like [DecodeRun].
func DecodeReport(data []byte) (Report, error) {
	return decodeValue[Report](KeyMember, data)
}

// Encode returns r as JSON, for storing under the member's [MemberKey]. The error wraps [tracking.ErrFormat] if r was
// read in a newer format.
func (r Report) Encode() ([]byte, error) {
	if err := checkWritable(KeyMember, r.Format); err != nil {
		return nil, err
	}
	r.Format = Format
	if r.Formats == nil {
		r.Formats = []int{}
	}
	return extrajson.Encode(r)
}
