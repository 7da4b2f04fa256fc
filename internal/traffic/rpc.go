package traffic

import (
	"encoding/binary"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// This file has what the Meter knows about gRPC, gRPC-Web, Connect and Twirp.

// IsRPC reports whether a path or the name of a route ends with a service and a method, named as is usual with Protocol
// Buffers: /shop.v1.Orders/Get or /OrderService/Get.
func IsRPC(path string) bool {
	path, method := cutLast(path, '/')
	_, qualified := cutLast(path, '/')
	pkg, service := cutLast(qualified, '.')
	if !isIdentifier(method) || !isIdentifier(qualified) {
		return false
	}
	if service == "" || !isUpper(rune(service[0])) {
		return false
	}

	hasPackage := pkg != "" && !strings.ContainsFunc(pkg, isUpper)
	return hasPackage || strings.HasSuffix(service[1:], "Service")
}

// cutLast splits s at the last separator. Without one, before is "".
func cutLast(s string, separator byte) (before, after string) {
	i := strings.LastIndexByte(s, separator)
	return s[:max(i, 0)], s[i+1:]
}

// isFramed reports whether a media type is that of RPC messages, each of which begins with frameHeader bytes.
func isFramed(mediaType string) bool {
	return strings.HasPrefix(mediaType, "application/grpc") || strings.HasPrefix(mediaType, connectStream)
}

const (
	connectStream = "application/connect+" // the start of that media type

	frameHeader = 5  // a byte of flags, and the length
	frameBytes  = 64 // enough for an empty message that is compressed

	compressedFrame = 0x01
	finalFrame      = 0x80 | 0x02 // gRPC-Web and Connect send the status in a frame
)

// beginsWithMessage reports whether a framed body begins with a message that is not empty.
func beginsWithMessage(body []byte) bool {
	if len(body) < frameHeader || body[0]&finalFrame != 0 {
		return false
	}
	length := binary.BigEndian.Uint32(body[1:])
	rest := body[frameHeader:]
	if body[0]&compressedFrame != 0 && length <= uint32(len(rest)) {
		message, ok := gunzip(rest[:length], 1)
		return !ok || len(message) > 0
	}
	return length > 0
}

// endsInFirstFrame reports whether the start of a framed body is too short for beginsWithMessage.
func endsInFirstFrame(start []byte) bool {
	if len(start) == 0 || len(start) >= frameBytes {
		return false
	}
	if len(start) < frameHeader {
		return true
	}
	length := binary.BigEndian.Uint32(start[1:])
	return start[0]&compressedFrame != 0 && length > uint32(len(start)-frameHeader)
}

// timeoutOf returns the timeout that the client of an RPC has sent, or 0. Call it before the handler, whose goroutines
// may change the header.
func timeoutOf(r *http.Request) time.Duration {
	if r.Method != http.MethodPost {
		return 0
	}

	number := FirstValue(r.Header, "Connect-Timeout-Ms")
	unit := time.Millisecond
	if timeout := FirstValue(r.Header, "Grpc-Timeout"); timeout != "" {
		last := len(timeout) - 1
		number = timeout[:last]
		unit = grpcTimeoutUnit(timeout[last])
	}
	if number == "" || unit == 0 {
		return 0
	}

	n, _ := strconv.ParseUint(number, 10, 63) // 0 if malformed
	return min(time.Duration(n), math.MaxInt64/unit) * unit
}

// grpcTimeoutUnit returns the unit for the last letter of a Grpc-Timeout header, or 0 if there is no such unit.
func grpcTimeoutUnit(letter byte) time.Duration {
	switch letter {
	case 'H':
		return time.Hour
	case 'M':
		return time.Minute
	case 'S':
		return time.Second
	case 'm':
		return time.Millisecond
	case 'u':
		return time.Microsecond
	case 'n':
		return time.Nanosecond
	}
	return 0
}

// pastDeadline reports whether an RPC of that age has reached its client's timeout.
func (c *call) pastDeadline(age time.Duration) bool { return c.timeout > 0 && age >= c.timeout }

// timedOut reports whether an RPC has exceeded its deadline before any message. The client's clock starts earlier than
// the server's, so the server may see only that the client has left shortly before.
func (c *call) timedOut() bool {
	if c.written > 0 || c.method != http.MethodPost {
		return false
	}
	age := c.age()
	if c.leftDuring || c.ctx.Err() != nil {
		age += age / 4
	}
	return grpcStatus(c.header) == "4" || c.pastDeadline(age)
}

// grpcStatus returns the gRPC status in a header or trailer, or "".
func grpcStatus(h http.Header) string {
	if status := FirstValue(h, "Grpc-Status"); status != "" {
		return status
	}
	return FirstValue(h, http.TrailerPrefix+"Grpc-Status")
}

// grpcResult returns the result of the gRPC status in a header or trailer, or good if there is none.
func grpcResult(h http.Header) result {
	switch grpcStatus(h) {
	case "", "0":
		return good
	case "2", "4", "13", "14", "15": // UNKNOWN, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE, DATA_LOSS
		return failed
	case "16": // UNAUTHENTICATED
		return unauthorized
	}
	return rejected
}
