// Package archivetest tests implementations of [archive.Store] with [TestStore]. It also provides fixtures for other
// tests: an in-memory store ([Memory]) and real releases that are packed, signed and verified ([Release]).
package archivetest
