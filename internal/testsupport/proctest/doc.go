// Package proctest supports tests that start servers as separate processes. It gives each server an unused address, and
// kills the servers when the test binary exits for any reason.
//
//	func TestMain(m *testing.M) {
//		proctest.Guard()
//		os.Exit(m.Run())
//	}
package proctest
