// Package pgtest tests package sqlcluster against a real PostgreSQL and a real PgBouncer. It is a separate module, so
// that the library does not depend on the drivers.
package pgtest
