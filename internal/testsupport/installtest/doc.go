// Package installtest takes the project home as a user does: by go get and go
// install, from a git repository, into places that know nothing of the checkout.
//
//	go test ./internal/testsupport/installtest -run Install
package installtest
