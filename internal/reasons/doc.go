// Package reasons declares every reason: the one word that says why a run waits or has failed, or why a request is
// refused. Reasons are stored in the record and read by scripts and by other versions, so none is ever renamed.
// The reasons that public packages export are aliases of these.
//
// To add a reason, declare it in the file of its topic, with one sentence as its comment, and add a row with the
// same sentence to docs/reasons.md. The tests of this package hold the page to the constants, and fail where code
// spells a reason as a literal. Tests may use literals: they hold the stored spelling.
//
// The package imports nothing, and every package of the library may import it.
package reasons
