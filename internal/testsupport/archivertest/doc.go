// Package archivertest builds archives for tests. It reproduces the exact output of archivers that Debian does not
// package, and builds malformed archives field by field.
package archivertest
