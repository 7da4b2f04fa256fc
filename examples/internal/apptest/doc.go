// Package apptest installs and operates the test server of package testapp, whose documentation explains its switches.
// All that does not depend on that server is in package servertest.
package apptest
