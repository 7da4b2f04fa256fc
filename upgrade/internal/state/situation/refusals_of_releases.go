package situation

import (
	"fmt"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// RefuseArchive converts an error from verifying an archive into an [api.Refusal] of kind [api.Untrusted],
// [api.TooLarge] or [api.Invalid].
func RefuseArchive(bad *archive.Error) *api.Refusal {
	r := &api.Refusal{Kind: api.Invalid, Reason: bad.Reason, Message: bad.Detail, Remedy: bad.Remedy()}
	if bad.Name != "" {
		r.Message = fmt.Sprintf("%q: %s", bad.Name, bad.Detail)
	}
	if bad.Err != nil {
		r.Message += ": " + bad.Err.Error()
	}
	switch bad.Reason {
	case archive.Unsigned, archive.UnknownKey, archive.BadSignature, archive.ThresholdUnmet, archive.NoKeys,
		archive.Expired, archive.NotYetValid, archive.RolledBack:
		r.Kind = api.Untrusted
	case archive.TooLarge, archive.TooManyFiles:
		r.Kind = api.TooLarge
	}
	return r
}

// RefuseFeed converts a problem with automatic updates, such as [api.StatusFeed.Problem], [api.StatusFeed.Waiting] or
// [api.FeedDownload.Failed], into an [api.Refusal] of kind [api.Untrusted] or [api.NotReady].
func RefuseFeed(w *tracking.Waiting) *api.Refusal {
	no := &api.Refusal{Kind: api.NotReady, Reason: w.Reason, Member: w.Member, Message: w.Message, Remedy: w.Do}
	switch w.Reason {
	case reasons.FeedUntrusted, reasons.FeedReplayed, reasons.FeedExpired, reasons.DownloadMismatch:
		no.Kind = api.Untrusted
	default:
		if RefuseArchive(&archive.Error{Reason: w.Reason}).Kind == api.Untrusted {
			no.Kind = api.Untrusted
		}
	}
	return no
}
