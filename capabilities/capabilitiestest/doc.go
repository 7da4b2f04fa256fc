// Package capabilitiestest tests implementations of [capabilities.Copier].
//
// [TestCopier] defines the contract. Call it from a test in the implementation's package; it needs only the standard
// library.
package capabilitiestest
