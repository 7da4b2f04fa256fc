// Package archivertest writes archives byte for byte as the tools of people write them,
// where no Debian has the tool; and, field by field, as none does.
package archivertest
