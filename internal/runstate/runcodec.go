package runstate

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/leaderlast/leaderlast/internal/extrajson"
	"github.com/leaderlast/leaderlast/tracking"
)

// A RunCodec is a faster [DecodeRun] and [Run.Encode] for successive values of [KeyRun]. Those values share most lines
// of their event log, so the codec caches the lines instead of converting them again. The zero value is ready to use.
// It is not safe for concurrent use.
type RunCodec struct {
	raw   []byte // JSON of the transcript lines in the last decoded value
	ends  []int  // end offset of each line in raw
	lines []tracking.Line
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
// whether it could parse them. A log drops lines at its start and gains lines at its end, so read decodes only the
// lines that were added.
func (c *RunCodec) read(raw []byte) bool {
	dropped, overlaps := c.droppedLines(raw)
	if !overlaps { // no cached line can be reused
		*c = RunCodec{raw: bytes.Clone(raw)}
		return c.add(raw, 0)
	}

	next := c.linesAfter(dropped)

	// If raw has more than the reused lines, skip the comma after them and decode the rest.
	reusedLen := len(c.raw) - c.startOf(dropped)
	if len(raw) > reusedLen && !next.add(raw[reusedLen+1:], reusedLen+1) {
		return false
	}
	next.raw = bytes.Clone(raw)
	*c = next
	return true
}

// linesAfter returns a cache with the lines of c except the first dropped ones. Its end offsets count from the first
// remaining line. The caller sets its field raw.
func (c *RunCodec) linesAfter(dropped int) RunCodec {
	droppedLen := c.startOf(dropped)
	rest := RunCodec{lines: slices.Clone(c.lines[dropped:])}
	for _, end := range c.ends[dropped:] {
		rest.ends = append(rest.ends, end-droppedLen)
	}
	return rest
}

// droppedLines returns how many of the cached lines are missing from the start of raw, a later state of the event log.
// A log drops lines at its start and gains lines at its end, so raw must begin with all the other cached lines.
// overlaps is false if it does not for any number.
func (c *RunCodec) droppedLines(raw []byte) (dropped int, overlaps bool) {
	for first := range c.ends {
		added, found := bytes.CutPrefix(raw, c.raw[c.startOf(first):])
		endsBetweenLines := len(added) == 0 || added[0] == ','
		if found && endsBetweenLines {
			return first, true
		}
	}
	return 0, false
}

// startOf returns the offset in c.raw at which the cached line i begins.
func (c *RunCodec) startOf(i int) int {
	if i == 0 {
		return 0
	}
	return c.ends[i-1] + 1 // after the comma
}

// add decodes raw, a comma-separated list of event log lines in JSON, and caches each line with its end offset. at is
// the offset of raw in c.raw. add reports whether it could parse them.
func (c *RunCodec) add(raw []byte, at int) bool {
	for {
		length := extrajson.ObjectEnd(raw)
		var line tracking.Line
		if length < 0 || line.UnmarshalJSON(raw[:length]) != nil {
			return false
		}
		c.lines = append(c.lines, line)
		c.ends = append(c.ends, at+length)

		if length == len(raw) {
			return true
		}
		if raw[length] != ',' { // perhaps white space, which the encoder never writes
			return false
		}
		raw = raw[length+1:]
		at += length + 1
	}
}

// Encode is like [Run.Encode], but reuses the JSON of the log lines that r shares with the last decoded value.
func (c *RunCodec) Encode(r Run) ([]byte, error) {
	// Skip the cache if there is no log, or if the log is not the last field because unknown fields (Extra) follow it.
	if r.Extra != "" || len(r.Log) == 0 {
		return r.Encode()
	}

	// Encode the run without its log.
	log := r.Log
	r.Log = nil
	data, err := r.Encode()
	if err != nil {
		return nil, err
	}

	// Reopen the object, and append the log as its last field.
	data = data[:len(data)-1]
	data = slices.Grow(data, len(c.raw)+2*maxText)
	data = append(data, logField...)
	return c.appendLogAndClose(data, log)
}

// appendLogAndClose appends the lines of log to data, the JSON of a run that ends with the opening bracket of its log.
// It then closes the log and the run.
func (c *RunCodec) appendLogAndClose(data []byte, log []tracking.Line) ([]byte, error) {
	var err error
	for i, line := range log {
		if i > 0 {
			data = append(data, ',')
		}
		text := c.cachedJSON(line)
		if text == nil {
			text, err = json.Marshal(line)
			if err != nil {
				return nil, err
			}
		}
		data = append(data, text...)
	}
	return append(data, "]}"...), nil
}

// cachedJSON returns the JSON of the event log line l from the last decoded run, which saves encoding it again. It
// returns nil if that run did not contain l.
func (c *RunCodec) cachedJSON(l tracking.Line) []byte {
	i, found := slices.BinarySearchFunc(c.lines, l.Seq, func(l tracking.Line, seq int) int { return l.Seq - seq })
	if !found || c.lines[i] != l {
		return nil
	}
	return c.raw[c.startOf(i):c.ends[i]]
}
