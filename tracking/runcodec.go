package tracking

import (
	"bytes"
	"encoding/json"
	"slices"
)

// A RunCodec is a faster [DecodeRun] and [Run.Encode] for successive values of [KeyRun]. Those values share most lines
// of their event log, so the codec caches the lines instead of converting them again. The zero value is ready to use.
// It is not safe for concurrent use.
type RunCodec struct {
	raw   []byte // JSON of the transcript lines in the last decoded value
	ends  []int  // end offset of each line in raw
	lines []Line
}

// logField begins the transcript, which is the last field unless the run has unknown fields. It cannot occur inside a
// JSON string, where its quotes would be escaped.
var logField = []byte(`,"log":[`)

// cutLog splits an encoded run into the JSON object without its event log, and the elements of the log's array, so that
// callers can avoid decoding the long log. It returns false if the log is not the last field.
func cutLog(data []byte) (run, lines []byte, found bool) {
	head, lines, found := bytes.Cut(data, logField)
	lines, ended := bytes.CutSuffix(lines, []byte("]}"))
	if !found || !ended {
		return nil, nil, false
	}
	return slices.Concat(head, []byte{'}'}), lines, true
}

// Decode is like [DecodeRun], but reuses the log lines that data shares with the previously decoded value.
func (c *RunCodec) Decode(data []byte) (Run, error) {
	head, raw, found := cutLog(data)
	if !found {
		*c = RunCodec{}
		return DecodeRun(data)
	}
	r, err := DecodeRun(head)
	if err == nil && r.Extra == "" && c.read(raw) {
		r.Log = slices.Clone(c.lines)
		return r, nil
	}
	*c = RunCodec{}
	return DecodeRun(data)
}

// read updates the cache of decoded event log lines to match raw, the elements of the log's JSON array, and reports
// whether it could parse them. A log loses lines at the front and gains them at the end. So read looks for a tail of
// the cache with which raw begins, and decodes only the rest.
func (c *RunCodec) read(raw []byte) bool {
	for dropped := range c.ends {
		from := 0
		if dropped > 0 {
			from = c.ends[dropped-1] + 1
		}
		kept := c.raw[from:]
		if !bytes.HasPrefix(raw, kept) || len(raw) > len(kept) && raw[len(kept)] != ',' {
			continue
		}
		next := RunCodec{lines: slices.Clone(c.lines[dropped:])}
		for _, e := range c.ends[dropped:] {
			next.ends = append(next.ends, e-from)
		}
		if len(raw) > len(kept) && !next.add(raw[len(kept)+1:], len(kept)+1) {
			return false
		}
		next.raw = bytes.Clone(raw)
		*c = next
		return true
	}
	next := RunCodec{raw: bytes.Clone(raw)}
	ok := next.add(raw, 0)
	*c = next
	return ok
}

// add decodes raw, a comma-separated list of event log lines in JSON, and caches each line with its end offset. at is
// the offset of raw in c.raw. add reports whether it could parse them.
func (c *RunCodec) add(raw []byte, at int) bool {
	for more := true; more; {
		n := objectEnd(raw)
		var l Line
		if n < 0 || l.UnmarshalJSON(raw[:n]) != nil {
			return false
		}
		c.lines = append(c.lines, l)
		c.ends = append(c.ends, at+n)
		if more = n < len(raw); more {
			if raw[n] != ',' { // perhaps white space, which the encoder never writes
				return false
			}
			raw = raw[n+1:]
			at = at + n + 1
		}
	}
	return true
}

// Encode is like [Run.Encode], but reuses the JSON of the log lines that r shares with the last decoded value.
func (c *RunCodec) Encode(r Run) ([]byte, error) {
	if r.Extra != "" || len(r.Log) == 0 {
		return r.Encode()
	}
	log := r.Log
	r.Log = nil
	data, err := r.Encode()
	if err != nil {
		return nil, err
	}
	data = append(slices.Grow(data[:len(data)-1], len(c.raw)+2*maxText), logField...)
	for i, l := range log {
		if i > 0 {
			data = append(data, ',')
		}
		text := c.cachedJSON(l)
		if text == nil {
			if text, err = json.Marshal(l); err != nil {
				return nil, err
			}
		}
		data = append(data, text...)
	}
	return append(data, "]}"...), nil
}

// cachedJSON returns the JSON of the event log line l from the last decoded run, which saves encoding it again. It
// returns nil if that run did not contain l.
func (c *RunCodec) cachedJSON(l Line) []byte {
	i, found := slices.BinarySearchFunc(c.lines, l.Seq, func(l Line, seq int) int { return l.Seq - seq })
	if !found || c.lines[i] != l {
		return nil
	}
	from := 0
	if i > 0 {
		from = c.ends[i-1] + 1
	}
	return c.raw[from:c.ends[i]]
}
