package apitest

import "net/http"

// The types in this file are what this package and the program internal/testsupport/testtools/openapi
// send each other.

// An Operation is one method of one path of a document.
type Operation struct {
	Path      string // may have parameters: /profiles/{name}
	Method    string
	TakesJSON bool
}

// An Exchange is a request and its reply, with the operation that describes them.
type Exchange struct {
	Document   string
	Operation  Operation
	PathValues map[string]string

	Method, URL string
	Header      http.Header
	Body        []byte // only if the operation takes JSON

	Status      int
	ReplyHeader http.Header
	Reply       []byte
}

// A Verdict says what is wrong with each half of an Exchange; "" if nothing is.
type Verdict struct{ Request, Reply string }
