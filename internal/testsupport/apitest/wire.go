package apitest

import "net/http"

// This file defines the messages exchanged with the command internal/testsupport/testtools/openapi.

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

// A Verdict holds the validation errors of an Exchange. A field is "" if that half is valid.
type Verdict struct{ Request, Reply string }
