// Package testtools is the root of a module that isolates the dependencies of the library's tests. Each directory is a
// command that tests start through internal/testsupport/tooltest:
//
//   - browser drives Chromium with chromedp, for internal/testsupport/browsertest.
//   - openapi validates requests and replies with kin-openapi, for internal/testsupport/apitest.
//
// The tests can thus stay next to the code that they test, while the library's go.mod requires neither module.
package testtools
