package rule

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/limits"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/internal/traffic"
)

// The sizes at which package traffic cuts a body, for a baseline and for a comparison.
const baselineCut, comparedCut = 4 << 10, 64 << 10

// randomJSON returns a value with many nulls and empty values, and with white space between its tokens.
func randomJSON(r *rand.Rand, depth int) string {
	scalars := []string{`null`, `null`, `""`, `[]`, `{}`, `[ ]`, `[null]`, `false`, `-1.5e3`, `"a"`, `"\":\\"`, `"é"`}
	if depth == 0 || r.IntN(4) == 0 {
		return scalars[r.IntN(len(scalars))]
	}

	isArray := r.IntN(3) == 0
	var parts []string
	for range 1 + r.IntN(3) {
		part := randomJSON(r, depth-1)
		if !isArray {
			part = fmt.Sprintf(`"%c"%s:%s`, 'a'+r.IntN(5), strings.Repeat(" ", r.IntN(2)), part)
		}
		parts = append(parts, part+strings.Repeat("\n", r.IntN(2)))
	}

	if isArray {
		return "[" + strings.Join(parts, ",") + "]"
	}
	return "{" + strings.Join(parts, ", ") + "}"
}

func gzipped(level int, text string) string {
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, level)
	io.WriteString(z, text)
	z.Close()
	return b.String()
}

// A document is a response that both binaries send.
type document struct{ mediaType, coding, body string }

type http2Writer interface {
	http.ResponseWriter
	http.Flusher
	http.Pusher
	io.StringWriter
	FlushError() error
	CloseNotify() <-chan bool
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
	EnableFullDuplex() error
}

// A discardWriter has the methods of net/http's writer for HTTP/2, and discards the body.
type discardWriter struct {
	http2Writer
	header http.Header
}

func (w discardWriter) Header() http.Header             { return w.header }
func (discardWriter) WriteString(s string) (int, error) { return len(s), nil }
func (discardWriter) FlushError() error                 { return nil }

// baselineOutline returns what a binary keeps of d for its baseline.
func (d document) baselineOutline() *traffic.Outline { return d.outline(traffic.New(), 0) }

// comparedOutline returns what a binary keeps of d for a comparison. pause is as in outline.
func (d document) comparedOutline(pause int) *traffic.Outline {
	meter := traffic.New()
	meter.Watch(traffic.PreviousBinary, []string{"GET /"})
	return d.outline(meter, pause)
}

// outline returns what meter keeps of d. If pause is not 0, the response is a slow stream, which is cut after so many
// bytes.
func (d document) outline(meter *traffic.Meter, pause int) *traffic.Outline {
	send := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", d.mediaType)
		w.Header().Set("Content-Encoding", d.coding)
		io.WriteString(w, d.body[:pause])
		if pause > 0 {
			time.Sleep(time.Minute)
			w.(http.Flusher).Flush()
		}
		io.WriteString(w, d.body[pause:])
	}

	meter.Serve(http.HandlerFunc(send), discardWriter{header: http.Header{}}, httptest.NewRequest("GET", "/", nil))
	return meter.Take().Routes["GET /"].Outline
}

// lossBetween returns what the rule misses, if one binary always has the first Outline and the next one the second.
func lossBetween(before, after *traffic.Outline) string {
	var old Profile
	for range limits.HabitPoints {
		old.add(traffic.Counts{Begun: 1, Good: 1, Outline: before})
	}

	check := newHabitCheck(old)
	check.add(1, traffic.Counts{Outline: after}, false)
	return check.loss
}

// jsonDocument returns a JSON response whose body has that content coding.
func jsonDocument(coding, body string) document {
	return document{mediaType: "application/json", coding: coding, body: body}
}

// documentsCutAt returns JSON documents that end with tail, and that a size limit cuts after offset bytes of it.
func documentsCutAt(tail string, offset int) []document {
	padded := func(limit int) string {
		const start = `{"padding":"`
		return start + strings.Repeat("x", limit-len(start)-offset) + tail
	}

	const storedHeader = 15 // of gzip, and of its first block
	return []document{
		jsonDocument("", padded(baselineCut)),
		jsonDocument("", padded(comparedCut)),
		jsonDocument("gzip", gzipped(gzip.HuffmanOnly, padded(baselineCut))),
		jsonDocument("gzip", gzipped(gzip.NoCompression, padded(baselineCut-storedHeader))),
	}
}

// The size limits fall on every byte of a random value, as plain JSON and in gzip.
func TestIdenticalResponsesAtTheSizeLimits(t *testing.T) {
	tiertest.Slow(t)
	random := rand.New(rand.NewPCG(tiertest.Seed(t), 0))

	wantNoLoss := func(tail string, offset int) {
		for _, doc := range documentsCutAt(tail, offset) {
			// The previous binary may itself have been under comparison while it learned its habits.
			after := doc.comparedOutline(0)
			for _, before := range []*traffic.Outline{doc.baselineOutline(), after} {
				if loss := lossBetween(before, after); loss != "" {
					t.Fatalf("cut after %d bytes of %s, with the coding %q: loss = %q, want none",
						offset, tail, doc.coding, loss)
				}
			}
		}
	}

	for range 8 {
		tail := `","v":` + randomJSON(random, 3) + `,"z":null}`
		for offset := range len(tail) + 1 {
			wantNoLoss(tail, offset)
		}
	}
}

// Each binary cuts a slow stream wherever it happens to pause.
func TestIdenticalStreamsAtAnyTwoCuts(t *testing.T) {
	random := rand.New(rand.NewPCG(tiertest.Seed(t), 0))
	frame := func(flags byte, message string) string {
		return string(binary.BigEndian.AppendUint32([]byte{flags}, uint32(len(message)))) + message
	}
	compress := func(text string) string { return gzipped(gzip.BestSpeed, text) }

	documents := map[string]document{
		"HTML without a type":          {body: "\n<!DOCTYPE html><p>books"},
		"HTML in gzip":                 {mediaType: "text/html", coding: "gzip", body: compress("<p>books")},
		"nothing in gzip":              {mediaType: "text/html", coding: "gzip", body: compress("")},
		"a message":                    {mediaType: "application/grpc", body: frame(0, "book")},
		"an empty, compressed message": {mediaType: "application/grpc", body: frame(1, compress(""))},
		"lines of JSON": {
			mediaType: "application/x-ndjson",
			body:      `{"a":null}` + "\n" + `{"a":1,"b":1}` + "\n",
		},
	}
	for range 5 {
		text := `{"v":` + randomJSON(random, 2) + `}`
		documents[text] = jsonDocument("", text)
		documents[text+" in gzip"] = jsonDocument("gzip", compress(text))
	}

	synctest.Test(t, func(t *testing.T) {
		for name, d := range documents {
			if problem := d.compareCuts(); problem != "" {
				t.Errorf("%s: %s", name, problem)
			}
		}
	})
}

// compareCuts describes the first two cuts of d that differ, or returns "".
func (d document) compareCuts() string {
	var outlines []*traffic.Outline
	for pause := range len(d.body) + 1 {
		outlines = append(outlines, d.comparedOutline(pause))
	}
	if outlines[0] == nil {
		return "it is not inspected"
	}

	for first, before := range outlines {
		for second, after := range outlines {
			if loss := lossBetween(before, after); loss != "" {
				return fmt.Sprintf("cut after %d bytes, and then after %d, it %s", first, second, loss)
			}
		}
	}
	return ""
}

// cutInside returns an object whose first n bytes end with two bytes of value.
func cutInside(n int, value string) string {
	const start, key = `{"padding":"`, `","deleted":`
	return start + strings.Repeat("x", n-len(start)-len(key)-2) + key + value + `}`
}

func TestValueAtTheCutOfABaseline(t *testing.T) {
	inGzip := func(body string) reply { return encoded("gzip", body) }
	for name, send := range map[string]func(body string) reply{"plain": asJSON, "gzip": inGzip} {
		t.Run(name, func(t *testing.T) {
			base := baselineOfReplies(send(cutInside(baselineCut, "true")), 100)

			got, _ := judgeReplies(toJSON(base), send(cutInside(baselineCut, "null")))

			wantVerdict(t, got, Degraded)
		})
	}
}

func TestCutOfAComparison(t *testing.T) {
	stored := toJSON(baselineOfReplies(asJSON(`{"padding":"x","deleted":true}`), 100))

	t.Run("a value behind the cut", func(t *testing.T) {
		moved := asJSON(cutInside(comparedCut+2, "true")) // the cut is before the first byte of the value

		got, _ := judgeReplies(stored, moved)

		wantVerdict(t, got, Fine)
	})

	t.Run("a lost value that is sometimes cut", func(t *testing.T) {
		cut := asJSON(cutInside(comparedCut, "null"))
		whole := asJSON(`{"padding":"x","deleted":null}`)

		got, _ := judgeReplies(stored, during(5, 7, cut, whole))

		wantVerdict(t, got, Degraded)
	})
}

func TestNothingIsLearnedAtACut(t *testing.T) {
	stored := toJSON(baselineOfReplies(asJSON(cutInside(baselineCut, "null")), 100))

	got, _ := judgeReplies(stored, asJSON(`{"padding":"x","deleted":null}`))

	wantVerdict(t, got, Fine)
}
