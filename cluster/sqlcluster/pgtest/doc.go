// Package pgtest has the tests of package sqlcluster against a real PostgreSQL and a real PgBouncer. It is a module of its own, so
// that the drivers are no requirements of the library.
package pgtest
