package rule

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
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

// outline returns what a binary keeps of d, for a comparison or for its baseline. If pause is not 0, the response is a
// slow stream, which is cut after so many bytes.
func (d document) outline(compared bool, pause int) *traffic.Outline {
	m := traffic.New()
	if compared {
		m.Watch(traffic.PreviousBinary, traffic.Routes{Names: []string{"GET /"}})
	}

	m.Serve(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", d.mediaType)
		w.Header().Set("Content-Encoding", d.coding)
		io.WriteString(w, d.body[:pause])
		if pause > 0 {
			time.Sleep(time.Minute)
			w.(http.Flusher).Flush()
		}
		io.WriteString(w, d.body[pause:])
	}), discardWriter{header: http.Header{}}, httptest.NewRequest("GET", "/", nil))
	return m.Take().Routes["GET /"].Outline
}

// lossBetween returns what the rule misses, if one binary always has the first Outline and the next one the second.
func lossBetween(before, after *traffic.Outline) string {
	var old Profile
	for range limits.HabitPoints {
		old.add(traffic.Counts{Begun: 1, Good: 1, Outline: before})
	}
	check := newHabitCheck(old, asDelivered)
	check.add(1, traffic.Counts{Outline: after}, false)
	return check.loss
}

// The size limits fall on every byte of a random value, as plain JSON and in gzip.
func TestIdenticalResponsesAtTheSizeLimits(t *testing.T) {
	r := rand.New(rand.NewPCG(tiertest.Seed(t), 0))
	for range 8 {
		value := `","v":` + randomJSON(r, 3) + `,"z":null}`
		for offset := range len(value) + 1 {
			padded := func(limit int) string {
				const start = `{"padding":"`
				return start + strings.Repeat("x", limit-len(start)-offset) + value
			}

			const storedHeader = 15 // of gzip, and of its first block
			for _, d := range []document{
				{"application/json", "", padded(baselineCut)},
				{"application/json", "", padded(comparedCut)},
				{"application/json", "gzip", gzipped(gzip.HuffmanOnly, padded(baselineCut))},
				{"application/json", "gzip", gzipped(gzip.NoCompression, padded(baselineCut-storedHeader))},
			} {
				compared := d.outline(true, 0)
				for _, before := range []*traffic.Outline{d.outline(false, 0), compared} {
					if loss := lossBetween(before, compared); loss != "" {
						t.Fatalf("cut after %d bytes of %s, with the coding %q: %s", offset, value, d.coding, loss)
					}
				}
			}
		}
	}
}

// Each binary cuts a slow stream wherever it happens to pause.
func TestIdenticalStreamsAtAnyTwoCuts(t *testing.T) {
	r := rand.New(rand.NewPCG(tiertest.Seed(t), 0))
	frame := func(flags byte, message string) string {
		return string(binary.BigEndian.AppendUint32([]byte{flags}, uint32(len(message)))) + message
	}

	documents := map[string]document{
		"HTML without a type":          {"", "", "\n<!DOCTYPE html><p>books"},
		"HTML in gzip":                 {"text/html", "gzip", gzipped(gzip.BestSpeed, "<p>books")},
		"nothing in gzip":              {"text/html", "gzip", gzipped(gzip.BestSpeed, "")},
		"a message":                    {"application/grpc", "", frame(0, "book")},
		"an empty, compressed message": {"application/grpc", "", frame(1, gzipped(gzip.BestSpeed, ""))},
		"lines of JSON":                {"application/x-ndjson", "", `{"a":null}` + "\n" + `{"a":1,"b":1}` + "\n"},
	}
	for range 5 {
		text := `{"v":` + randomJSON(r, 2) + `}`
		documents[text] = document{"application/json", "", text}
		documents[text+" in gzip"] = document{"application/json", "gzip", gzipped(gzip.BestSpeed, text)}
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
		outlines = append(outlines, d.outline(true, pause))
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

func TestGuessInBaselineOf43dd3320(t *testing.T) {
	for _, send := range []func(string) reply{asJSON, func(body string) reply { return encoded("gzip", body) }} {
		// That version has stored the same habits for null as for true.
		base := baselineOf(metered(traffic.New(), send(cutInside(baselineCut, "true"))), 100)
		for revision, want := range map[int]Verdict{0: Fine, asDelivered: Degraded} {
			base.Revision = revision
			stored, _ := json.Marshal(base)
			if f, _ := judgeReplies(stored, send(cutInside(baselineCut, "null"))); f.Verdict != want {
				t.Errorf("revision %d: %+v", revision, f)
			}
		}
	}
}

func TestCutOfAComparison(t *testing.T) {
	stored, _ := json.Marshal(baselineOf(metered(traffic.New(), asJSON(`{"padding":"x","deleted":true}`)), 100))

	// The cut is before the first byte of the value.
	moved := asJSON(cutInside(comparedCut+2, "true"))
	if f, _ := judgeReplies(stored, moved); f.Verdict != Fine {
		t.Errorf("a value behind the cut: %+v", f)
	}

	lost := during(5, 7, asJSON(cutInside(comparedCut, "null")), asJSON(`{"padding":"x","deleted":null}`))
	if f, _ := judgeReplies(stored, lost); f.Verdict != Degraded {
		t.Errorf("a lost value that is sometimes cut: %+v", f)
	}
}

func TestNothingIsLearnedAtACut(t *testing.T) {
	stored, _ := json.Marshal(baselineOf(metered(traffic.New(), asJSON(cutInside(baselineCut, "null"))), 100))
	if f, _ := judgeReplies(stored, asJSON(`{"padding":"x","deleted":null}`)); f.Verdict != Fine {
		t.Errorf("%+v", f)
	}
}
