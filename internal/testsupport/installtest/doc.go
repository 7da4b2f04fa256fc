// Package installtest installs the project as a user would: with go get and go install, from a Git repository, into an
// environment that is isolated from the checkout.
//
//	go test ./internal/testsupport/installtest -run Install
package installtest
