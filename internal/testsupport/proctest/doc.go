// Package proctest is for tests that start servers as processes of their own: it
// gives each an address that nobody else uses, and ends them with the test binary,
// however that ends.
//
//	func TestMain(m *testing.M) {
//		proctest.Guard()
//		os.Exit(m.Run())
//	}
package proctest
