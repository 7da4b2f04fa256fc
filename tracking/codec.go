package tracking

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
)

// ErrFormat is returned, possibly wrapped, for a value that a newer release has written.
// Do not act on it, and do not write over it.
var ErrFormat = errors.New("written by a newer release")

// ErrDamaged is returned, possibly wrapped, for stored bytes that no release has written:
// they were cut short, changed by a failing disk, or edited by hand. They are never taken
// for an empty value, because a running upgrade would be forgotten.
var ErrDamaged = errors.New("damaged")

// formatPrefix is how every value begins that this release writes.
var formatPrefix = fmt.Appendf(nil, `{"format":%d,`, Format)

// checkFormat returns the format of a stored value, and an error if this
// release must not or cannot read it.
func checkFormat(data []byte) (int, error) {
	if bytes.HasPrefix(data, formatPrefix) && bytes.Count(data, []byte(`"format":`)) == 1 {
		return Format, nil // by far the most; whether it is JSON is found out when it is decoded
	}
	var head struct {
		Format json.RawMessage `json:"format"`
	}
	if err := json.Unmarshal(data, &head); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	var format int
	exact := bytes.Contains(data, []byte(`"format"`)) // package json would take "Format" as well
	if err := json.Unmarshal(head.Format, &format); err != nil || format < 1 || !exact {
		return 0, fmt.Errorf("%w: it has no format", ErrDamaged)
	}
	if format > Format {
		return format, fmt.Errorf("format %d, this binary knows up to %d: %w", format, Format, ErrFormat)
	}
	return format, nil
}

// damaged wraps an error of decode, which has read the whole of a value.
func damaged(key string, err error) error {
	return fmt.Errorf("tracking: decode %s: %w: %w", key, ErrDamaged, err)
}

// checkWritable refuses to write a value that was read from a newer release.
func checkWritable(key string, format int) error {
	if format > Format {
		return fmt.Errorf("tracking: encode %s: format %d, this binary writes %d: %w", key, format, Format, ErrFormat)
	}
	return nil
}

// DecodeRun reads the value of KeyRun. An empty value is the zero Run. The error wraps
// ErrFormat or ErrDamaged. The Run is zero then, except for the Format of a newer
// release: so Encode refuses to write over it.
func DecodeRun(data []byte) (Run, error) {
	if len(data) == 0 {
		return Run{}, nil
	}
	format, err := checkFormat(data)
	if err != nil {
		return Run{Format: format}, fmt.Errorf("tracking: decode %s: %w", KeyRun, err)
	}
	var r Run
	if r.Extra, err = decode(data, &r); err != nil {
		return Run{}, damaged(KeyRun, err)
	}
	return r, nil
}

// Encode returns r as the value of KeyRun, in the layout Format. The error
// wraps ErrFormat if r was read from a newer release.
func (r Run) Encode() ([]byte, error) {
	if err := checkWritable(KeyRun, r.Format); err != nil {
		return nil, err
	}
	r.Format = Format
	return encode(r)
}

// DecodePlan reads the value of KeyPlan. Its errors are those of DecodeRun.
func DecodePlan(data []byte) (Plan, error) {
	if len(data) == 0 {
		return Plan{}, nil
	}
	format, err := checkFormat(data)
	if err != nil {
		return Plan{Format: format}, fmt.Errorf("tracking: decode %s: %w", KeyPlan, err)
	}
	var p Plan
	if p.Extra, err = decode(data, &p); err != nil {
		return Plan{}, damaged(KeyPlan, err)
	}
	return p, nil
}

// Encode returns p as the value of KeyPlan. Its errors are those of Run.Encode.
func (p Plan) Encode() ([]byte, error) {
	if err := checkWritable(KeyPlan, p.Format); err != nil {
		return nil, err
	}
	p.Format = Format
	if p.Members == nil {
		p.Members = []string{}
	}
	return encode(p)
}

// DecodeReport reads the value of a member's key. Its errors are those of DecodeRun.
func DecodeReport(data []byte) (Report, error) {
	if len(data) == 0 {
		return Report{}, nil
	}
	format, err := checkFormat(data)
	if err != nil {
		return Report{Format: format}, fmt.Errorf("tracking: decode %s: %w", KeyMember, err)
	}
	var r Report
	if r.Extra, err = decode(data, &r); err != nil {
		return Report{}, damaged(KeyMember, err)
	}
	return r, nil
}

// Encode returns r as the value of a member's key. Its errors are those of Run.Encode.
func (r Report) Encode() ([]byte, error) {
	if err := checkWritable(KeyMember, r.Format); err != nil {
		return nil, err
	}
	r.Format = Format
	if r.Formats == nil {
		r.Formats = []int{}
	}
	return encode(r)
}
