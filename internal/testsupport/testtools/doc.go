// Package testtools is the root of the module for all that only the tests of the library
// depend on. Each directory is a program that tests start through internal/testsupport/tooltest:
//
//   - browser drives Chromium with chromedp, for internal/testsupport/browsertest.
//   - openapi validates requests and replies with kin-openapi, for internal/testsupport/apitest.
//
// So the tests stay beside the code that they test, and the go.mod of the library names
// neither module.
package testtools
