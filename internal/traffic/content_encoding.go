package traffic

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"io"
)

// This file checks that a body decodes as its Content-Encoding declares. Decoding every response would cost too much,
// so only the inspected ones are checked, until one of them fails.

const (
	// A check reads this much of a body, and decodes at most that much. Both are the same with and without an analysis,
	// or a fault of both binaries would count only against the new one.
	maxEncodedBytes = 64 << 10
	maxDecodedBytes = 1 << 20

	// checksAfterFailure is how many further encoded responses of a route are checked after one that does not decode.
	checksAfterFailure = 100
)

// A decoder returns the error that a client gets when it decodes body.
type decoder func(body []byte) error

// decoderFor returns the decoder for the values of a Content-Encoding header, or nil unless they are one known coding.
func decoderFor(codings []string) decoder {
	if len(codings) != 1 {
		return nil
	}
	switch withoutParameters(codings[0]) {
	case "gzip", "x-gzip":
		return decodeGzip
	case "deflate":
		return decodeDeflate
	}
	return nil
}

// A codingCheck holds the start of an encoded body until its handler has ended.
type codingCheck struct {
	decode decoder
	start  []byte
}

// wanted returns how many more bytes of the body k needs. k may be nil.
func (k *codingCheck) wanted() int {
	if k == nil {
		return 0
	}
	return maxEncodedBytes - len(k.start)
}

// beginCodingCheck returns a check for the response that begins now, or nil if it needs none.
func (c *call) beginCodingCheck() *codingCheck {
	if c.inspection == nil && !c.routeIsSuspect() {
		return nil
	}
	if !c.mayInspect() || c.encodedOutside {
		return nil
	}
	decode := decoderFor(c.header["Content-Encoding"])
	if decode == nil {
		return nil
	}

	for _, r := range c.routes {
		if r != nil && r.checksLeft.Load() > 0 {
			r.checksLeft.Add(-1)
		}
	}
	return &codingCheck{decode: decode}
}

// routeIsSuspect reports whether a recent response on one of the call's routes did not decode.
func (c *call) routeIsSuspect() bool {
	for _, r := range c.routes {
		if r != nil && r.checksLeft.Load() > 0 {
			return true
		}
	}
	return false
}

// flushCodingCheck gives up the check of a long stream, which would otherwise keep its copy for as long as it is open.
func (c *call) flushCodingCheck() {
	if c.coding != nil && c.age() >= streamTime {
		c.coding = nil
	}
}

// endCodingCheck returns failed if the body does not decode, and otherwise r, which is the result so far.
func (c *call) endCodingCheck(r result) result {
	check := c.coding
	if check == nil || len(check.start) == 0 || !r.succeeded() {
		return r
	}

	err := check.decode(check.start)
	if err == nil {
		return r
	}

	// Only the start of the body is captured. Running out of input is a fault only if that start is the whole body.
	capturedWhole := int64(len(check.start)) == c.written && c.isComplete(r)
	if endsEarly(err) && !capturedWhole {
		return r
	}

	// The body does not decode, so check the next responses of its routes too.
	for _, route := range c.routes {
		if route != nil {
			route.checksLeft.Store(checksAfterFailure)
		}
	}
	return failed
}

// isComplete reports whether the handler of a response with the result r has written all that it meant to.
func (c *call) isComplete(r result) bool {
	if c.written == c.declared {
		return true
	}

	// A client uses each event as it arrives, and reconnects however the stream ends.
	if isEventStream(c.header) {
		return false
	}

	// A response whose client has left has another result.
	return r == withContent && !c.meter.draining.Load()
}

// endsEarly reports whether a decoder has found no fault, but needs more input.
func endsEarly(err error) bool {
	return errors.Is(err, io.ErrUnexpectedEOF)
}

// decodeGzip returns an error if a gzip body does not decode. The body may consist of several gzip streams (members).
// Other bytes after a member are ignored, because clients have all of the content by then.
func decodeGzip(body []byte) error {
	const magic = "\x1f\x8b"
	input := bytes.NewReader(body)
	output := &io.LimitedReader{N: maxDecodedBytes} // one limit for all members

	var member gzip.Reader
	for {
		if err := member.Reset(input); err != nil {
			return err
		}
		member.Multistream(false)
		output.R = &member
		if _, err := io.Copy(io.Discard, output); err != nil {
			return err
		}

		// Stop at the limit, or if no further member follows.
		unread := body[len(body)-input.Len():]
		decodedEnough := output.N == 0
		if decodedEnough || !bytes.HasPrefix(unread, []byte(magic)) {
			return nil
		}
	}
}

// decodeDeflate decodes a body in the zlib format, or without its header and checksum, which clients accept too.
func decodeDeflate(body []byte) error {
	wrapped, err := zlib.NewReader(bytes.NewReader(body))
	if err != nil {
		return discardDecoded(flate.NewReader(bytes.NewReader(body)))
	}
	return discardDecoded(wrapped)
}

// discardDecoded reads r to its end, or up to maxDecodedBytes.
func discardDecoded(r io.Reader) error {
	_, err := io.Copy(io.Discard, io.LimitReader(r, maxDecodedBytes))
	return err
}
