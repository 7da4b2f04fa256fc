package api

import (
	"fmt"

	"github.com/leaderlast/leaderlast/archive"
)

// RefuseArchive converts an error from verifying an archive into a [Refusal] of kind [Untrusted], [TooLarge] or
// [Invalid].
func RefuseArchive(bad *archive.Error) *Refusal {
	r := &Refusal{Kind: Invalid, Reason: bad.Reason, Message: bad.Detail, Remedy: bad.Remedy()}
	if bad.Name != "" {
		r.Message = fmt.Sprintf("%q: %s", bad.Name, bad.Detail)
	}
	if bad.Err != nil {
		r.Message += ": " + bad.Err.Error()
	}
	switch bad.Reason {
	case archive.Unsigned, archive.UnknownKey, archive.BadSignature, archive.ThresholdUnmet, archive.NoKeys,
		archive.Expired, archive.NotYetValid, archive.RolledBack:
		r.Kind = Untrusted
	case archive.TooLarge, archive.TooManyFiles:
		r.Kind = TooLarge
	}
	return r
}
