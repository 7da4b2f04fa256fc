// Package trackingtest tests implementations of [tracking.Store]. It also provides the test doubles [Memory] and
// [Faulty], for code that uses a Store.
//
// [TestStore] and [TestRestart] define the contract: an implementation that passes both is fit for upgrades. Call them
// from a test in the implementation's package. They need only the standard library.
package trackingtest
