package traffic

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"
)

// How many bytes of a body are inspected. A comparison reads further than a baseline, so that it finds the keys that
// added fields have moved back.
const baselineBytes, comparedBytes = 4 << 10, 64 << 10

// sniffBytes is how much of a body http.DetectContentType considers.
const sniffBytes = 512

// streamTime is the age of a request up to which its inspection waits for the rest of a flushed JSON body.
const streamTime = 5 * time.Second

// An inspection holds the start of one response until the next Take, which reduces it to an Outline.
type inspection struct {
	mediaType, encoding string
	start               []byte
	limit               int // of len(start)
	hasBody, unfinished bool
	outline             *Outline
	reduced             bool // outline is set, unless there is none
}

// claimInspection reports whether the response that begins now is the route's one to inspect in this second.
func (r *route) claimInspection() bool {
	n := r.inspectAfter.Load()
	return n >= 0 && r.good.count()+r.streams.count() >= n && r.inspectAfter.CompareAndSwap(n, -1)
}

// takeOutline returns the Outline of the inspected response, or nil. It picks the next one at random, expecting as many
// successes as in the last second: the first of each second could always be that of the same polling client.
func (r *route) takeOutline(successes int64) *Outline {
	r.inspectAfter.Store(rand.Int64N(max(1, successes)))
	i := r.inspected.Swap(nil)
	if i == nil {
		return nil
	}
	if !i.reduced { // the routes of several views may share i
		i.outline = i.reduce()
		i.reduced = true
		i.start = nil
	}
	return i.outline
}

// mayInspect reports whether the body of the response that begins now may be read.
func (c *call) mayInspect() bool {
	return c.isWhole() && c.awaitsResult() && !c.meter.uninspected.Load()
}

// beginInspection returns an inspection for the response that begins now, or nil if none of its routes needs one.
func (c *call) beginInspection() *inspection {
	if !c.mayInspect() {
		return nil
	}

	// After an empty ReadFrom, a response begins a second time, and may have an inspection from the first time.
	hasInspection := c.inspection != nil

	// Any other response is inspected only if one of its routes now claims it as a sample.
	claimed := c.claimForInspection()
	if !hasInspection && !claimed {
		return nil
	}

	i := &inspection{
		mediaType: withoutParameters(FirstValue(c.header, "Content-Type")),
		encoding:  withoutParameters(FirstValue(c.header, "Content-Encoding")),
	}

	// Decide how much of the body to capture: the start of an RPC's frames, JSON or gzip data, and otherwise nothing.
	switch {
	case isFramed(i.mediaType) && i.encoding == "":
		i.limit = frameBytes
	case i.mayBeJSON(), i.encoding == "gzip":
		i.limit = c.contentCaptureLimit()
	}
	return i
}

// claimForInspection offers the response to each of its routes, and reports whether any has claimed it. A route claims
// at most one response per second.
func (c *call) claimForInspection() bool {
	claimed := false
	for _, r := range c.routes {
		if r != nil && r.claimInspection() {
			claimed = true
		}
	}
	return claimed
}

// contentCaptureLimit returns how many bytes of a JSON or gzip body to capture. A route that belongs to a view needs
// more of them, for the comparison with a baseline.
func (c *call) contentCaptureLimit() int {
	for table, r := range c.routes {
		if r != nil && table > 0 { // table 0 has the Meter's own routes, and the others belong to views
			return comparedBytes
		}
	}
	return baselineBytes
}

// flushInspection ends the inspection of a stream, which may never end, unless more of a JSON body is likely to follow.
func (c *call) flushInspection() {
	i := c.inspection
	if i == nil || c.written == 0 {
		return
	}

	unfinished := i.wanted() > 0
	if unfinished && i.mayBeJSON() && c.age() < streamTime {
		return
	}
	c.endInspection(unfinished)
}

// endInspection passes the inspection, if there is one, to the routes. unfinished means that it wanted more.
func (c *call) endInspection(unfinished bool) {
	i := c.inspection
	if i == nil {
		return
	}
	c.inspection = nil
	i.hasBody = c.written > 0
	i.unfinished = unfinished
	for _, r := range c.routes {
		if r != nil {
			r.inspected.Store(i)
		}
	}
}

func withoutParameters(value string) string {
	value, _, _ = strings.Cut(value, ";")
	return strings.ToLower(strings.TrimSpace(value))
}

func (i *inspection) mayBeJSON() bool {
	return i.mediaType == "" || i.mediaType == "text/plain" || strings.Contains(i.mediaType, "json")
}

// wanted returns how many more bytes of the body i needs. i may be nil.
func (i *inspection) wanted() int {
	if i == nil {
		return 0
	}
	return i.limit - len(i.start)
}

// decoded returns the start of the body without its content coding, and whether that was possible.
func (i *inspection) decoded() (body []byte, ok bool) {
	if i.encoding == "" || i.encoding == "identity" || !i.hasBody {
		return i.start, true
	}
	return gunzip(i.start, i.limit)
}

// gunzip returns up to limit bytes of a gzip stream, which may be cut off, and whether it could read any of it.
func gunzip(compressed []byte, limit int) (data []byte, ok bool) {
	z, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, false
	}
	data, err = io.ReadAll(io.LimitReader(z, int64(limit)))
	return data, err == nil || len(data) > 0
}

// reduce summarizes the captured start of the response as an Outline. It returns nil if too little was captured to tell
// whether the response has a body.
func (i *inspection) reduce() *Outline {
	body, readable := i.decoded()
	if i.hidesBody(body) {
		return nil
	}

	// Written bytes count as content by default. But an RPC message or a gzip stream may be empty, so the decoded body
	// decides where it is available.
	o := new(Outline)
	hasContent := i.hasBody
	var keys []Trait
	switch {
	case !readable: // the content coding could not be decoded
		o.HidesKeys = true
		o.HidesValues = true
	case isFramed(i.mediaType): // an RPC
		hasContent = beginsWithMessage(body)
	case i.mayBeJSON():
		keys = i.describeJSON(o, body)
		hasContent = len(body) > 0
	case i.encoding == "gzip":
		hasContent = len(body) > 0
	}
	if !hasContent {
		return o
	}

	mediaType := i.mediaType
	if mediaType == "" {
		mediaType = i.guessMediaType(o, body, keys)
	}
	o.Traits = append([]Trait{HasBody, typeTrait(mediaType)}, keys...)
	return o
}

// guessMediaType returns the media type that net/http would give to body, whose JSON keys are keys. It notes in o if no
// specific type was found, and if more of the body might have shown one.
func (i *inspection) guessMediaType(o *Outline, body []byte, keys []Trait) string {
	mediaType := withoutParameters(http.DetectContentType(body))
	o.Untyped = mediaType == "text/plain" || mediaType == "application/octet-stream"

	sniffedTooLittle := i.unfinished && len(body) < sniffBytes
	o.HidesType = o.Untyped && sniffedTooLittle && len(keys) == 0
	return mediaType
}

// isCut reports whether the response may continue after body, which is its decoded start.
func (i *inspection) isCut(body []byte) bool {
	return i.unfinished || max(len(body), len(i.start)) == i.limit
}

// hidesBody reports whether body, the decoded start, is too short to tell an empty response from one with content.
func (i *inspection) hidesBody(body []byte) bool {
	if i.encoding == "gzip" && len(body) == 0 {
		return i.isCut(body)
	}
	return i.unfinished && isFramed(i.mediaType) && endsInFirstFrame(body)
}

// describeJSON returns the traits of the keys in body, which is the decoded start, and notes in o what else it shows.
func (i *inspection) describeJSON(o *Outline, body []byte) []Trait {
	scan := scanJSON(body)
	o.EmptyLists = scan.emptyLists

	mayContinue := i.unfinished && (isJSONSequence(i.mediaType) || !json.Valid(body))
	o.HidesValues = mayContinue
	o.HidesKeys = mayContinue || max(len(body), len(i.start)) == i.limit

	if i.isCut(body) {
		o.CutKey = scan.lastKey
	}
	return scan.traits
}

// isJSONSequence reports whether a media type has several JSON texts in one body, as application/x-ndjson does.
func isJSONSequence(mediaType string) bool {
	for _, ending := range []string{"ndjson", "jsonl", "jsonlines", "stream+json"} {
		if strings.HasSuffix(mediaType, ending) {
			return true
		}
	}
	return false
}
