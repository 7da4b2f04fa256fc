// Openapi validates HTTP requests and replies against OpenAPI documents, for package apitest.
package main

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"sync"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"

	"github.com/leaderlast/leaderlast/internal/testsupport/apitest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tooltest"
)

func main() {
	if err := tooltest.Serve(&validator{}); err != nil {
		panic(err)
	}
}

// A validator has the methods that apitest calls.
type validator struct {
	parsed sync.Map // *openapi3.T by the text of the document
}

// Operations checks a document, and lists its operations.
func (v *validator) Operations(document string, all *[]apitest.Operation) error {
	doc, err := v.parse(document)
	if err != nil {
		return err
	}
	for path, item := range doc.Paths.Map() {
		for method, op := range item.Operations() {
			takesJSON := op.RequestBody != nil && op.RequestBody.Value.Content["application/json"] != nil
			*all = append(*all, apitest.Operation{Path: path, Method: method, TakesJSON: takesJSON})
		}
	}
	return nil
}

// Validate compares a request and its reply with the operation that describes them.
func (v *validator) Validate(e apitest.Exchange, verdict *apitest.Verdict) error {
	doc, err := v.parse(e.Document)
	if err != nil {
		return err
	}
	r, err := http.NewRequest(e.Method, e.URL, bytes.NewReader(e.Body))
	if err != nil {
		return err
	}
	r.Header = e.Header
	path, method := e.Operation.Path, e.Operation.Method
	item := doc.Paths.Value(path)
	route := &routers.Route{Spec: doc, Path: path, PathItem: item, Method: method, Operation: item.GetOperation(method)}
	options := &openapi3filter.Options{
		AuthenticationFunc:  openapi3filter.NoopAuthenticationFunc,
		SkipSettingDefaults: true,
		ExcludeRequestBody:  len(e.Body) == 0,
	}
	in := &openapi3filter.RequestValidationInput{Request: r, PathParams: e.PathValues, Route: route, Options: options}
	if err := openapi3filter.ValidateRequest(context.Background(), in); err != nil {
		verdict.Request = err.Error()
	}
	out := &openapi3filter.ResponseValidationInput{
		RequestValidationInput: in, Status: e.Status, Header: e.ReplyHeader, Options: options,
	}
	if err := openapi3filter.ValidateResponse(context.Background(), out.SetBodyBytes(e.Reply)); err != nil {
		verdict.Reply = err.Error()
	}
	return nil
}

func (v *validator) parse(document string) (*openapi3.T, error) {
	if doc, ok := v.parsed.Load(document); ok {
		return doc.(*openapi3.T), nil
	}
	loader := openapi3.NewLoader()
	doc, err := loader.LoadFromData([]byte(document))
	if err != nil {
		return nil, fmt.Errorf("read the description: %w", err)
	}
	if err := doc.Validate(loader.Context); err != nil {
		return nil, fmt.Errorf("the description is not valid OpenAPI: %w", err)
	}
	for _, s := range doc.Components.Schemas {
		forbidUnknownKeys(s)
	}
	v.parsed.Store(document, doc)
	return doc, nil
}

// forbidUnknownKeys changes a schema and its nested schemas to reject properties that they do not declare.
func forbidUnknownKeys(s *openapi3.SchemaRef) {
	if s == nil || s.Ref != "" {
		return
	}
	if extra := &s.Value.AdditionalProperties; len(s.Value.Properties) > 0 && extra.Has == nil && extra.Schema == nil {
		no := false
		extra.Has = &no
	}
	for _, p := range s.Value.Properties {
		forbidUnknownKeys(p)
	}
	forbidUnknownKeys(s.Value.Items)
}
