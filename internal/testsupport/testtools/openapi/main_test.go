package main

import (
	"net/http"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/apitest"
)

const document = `
openapi: 3.1.0
info: {title: pets, version: "1"}
paths:
  /pets:
    post:
      requestBody:
        content: {application/json: {schema: {$ref: "#/components/schemas/Pet"}}}
      responses:
        "201":
          description: the pet
          content: {application/json: {schema: {$ref: "#/components/schemas/Pet"}}}
components:
  schemas:
    Pet:
      type: object
      properties:
        toys: {type: array, items: {type: object, properties: {name: {type: string}}}}
`

func TestValidate(t *testing.T) {
	var v validator
	var all []apitest.Operation
	if err := v.Operations(document, &all); err != nil || len(all) != 1 || !all[0].TakesJSON {
		t.Fatalf("the operations are %+v, %v", all, err)
	}
	const good, unknown = `{"toys":[{"name":"ball"}]}`, `{"toys":[{"colour":"red"}]}`
	header := http.Header{"Content-Type": {"application/json"}}
	for name, c := range map[string]struct {
		body, reply          string
		badRequest, badReply bool
	}{
		"as described":               {good, good, false, false},
		"no body":                    {"", good, false, false},
		"unknown key in the request": {unknown, good, true, false},
		"unknown key in the reply":   {good, unknown, false, true},
	} {
		var got apitest.Verdict
		err := v.Validate(apitest.Exchange{
			Document: document, Operation: all[0], Method: "POST", URL: "/pets", Header: header, Body: []byte(c.body),
			Status: http.StatusCreated, ReplyHeader: header, Reply: []byte(c.reply),
		}, &got)
		if err != nil || (got.Request != "") != c.badRequest || (got.Reply != "") != c.badReply {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestInvalidDocument(t *testing.T) {
	invalid := strings.Replace(document, "type: array", "type: list", 1)
	err := new(validator).Operations(invalid, new([]apitest.Operation))
	if err == nil || !strings.Contains(err.Error(), "not valid OpenAPI") {
		t.Errorf("a schema of an unknown type gives %v", err)
	}
}
