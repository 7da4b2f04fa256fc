package httpapi

import (
	_ "embed"
	"net/http"
)

// openAPI is the specification of the routes. Tests check the handler against it.
//
//go:embed openapi.yaml
var openAPI []byte

// describe serves the OpenAPI specification.
func (h *Handler) describe(*call) (reply, error) {
	return reply{status: http.StatusOK, body: openAPI, header: map[string]string{"Content-Type": "application/yaml"}}, nil
}
