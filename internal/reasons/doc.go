// Package reasons declares every reason: the code for why a run waits or has failed, or why a request is refused.
// Reasons are stored in the record and read by scripts and by other versions, so none is ever renamed. The reasons
// that public packages export are aliases of these. Only tests may spell a reason as a literal.
//
// docs/reference/reasons.md is generated from the comments here and from situation.Table:
//
//	go test ./upgrade/internal/state/situation -run ReasonsPage -update
//
// Each const block is a section. The first line of its comment is the heading, and the rest is the introduction.
// The first line of a constant's comment is the meaning. Further lines and the trailing comment are advice, which
// follows the advice from the table. A list in brackets names where the reason appears; a block's list is the default.
//
// The package imports nothing, and every package of the library may import it.
package reasons
