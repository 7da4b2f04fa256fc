// Package surface guards source compatibility. It consists of one test, which compares the API of the public packages
// with a frozen list. It also counts their exported names:
//
//	go test ./internal/testsupport/surface -v
package surface
