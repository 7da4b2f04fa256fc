package staging

import (
	"context"
	"errors"
	"io"
	"os"
	"syscall"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
)

const raiseMaxArchive = "make the archive smaller, or raise Config.MaxArchive of the server"

// FreeDescriptors is the remedy for a process that can open no more files.
const FreeDescriptors = "disconnect some clients, or raise the server's limit of open files"

// refuseUpload converts an error from reading or storing an archive into a user-facing error with a remedy.
func refuseUpload(err error) *api.Refusal {
	var refusal *api.Refusal
	switch {
	case errors.As(err, &refusal):
		return refusal
	case errors.Is(err, errTooLong):
		return &api.Refusal{Kind: api.TooLarge, Reason: reasons.ArchiveTooLarge, Err: err,
			Message: "the archive exceeds the size limit of this server", Remedy: raiseMaxArchive}
	case errors.Is(err, archive.ErrDigest):
		return &api.Refusal{Kind: api.Invalid, Reason: reasons.DigestMismatch, Err: err,
			Message: "the uploaded bytes do not match the declared digest", Remedy: "send it again"}
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT), errors.Is(err, syscall.EFBIG):
		return &api.Refusal{Kind: api.NoSpace, Reason: reasons.StoreFull, Err: err,
			Message: "the disk of the archive store is full; nothing of the upload was kept",
			Remedy:  "free space on this member and send it again"}
	case errors.Is(err, io.ErrUnexpectedEOF):
		return &api.Refusal{Kind: api.Short, Reason: reasons.BodyEndedEarly, Err: err,
			Message: "the request body ended early; does a proxy or middleware limit the request size?",
			Remedy:  "raise that limit, or find out why the client stopped; then send it again"}
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return &api.Refusal{Kind: api.Short, Reason: reasons.UploadAborted, Err: err,
			Message: "the upload did not complete; nothing of it was kept", Remedy: "send it again"}
	}
	remedy := "look at the disk of the archive store on this member"
	if durable.NoDescriptor(err) {
		remedy = FreeDescriptors + "; then try again"
	}
	return &api.Refusal{Kind: api.Unavailable, Reason: reasons.StoreFailed, Err: err,
		Message: "the archive could not be stored; nothing of it was kept", Remedy: remedy}
}

// RefuseArchive converts an error from verifying or storing an archive into a user-facing error. err must not be nil.
func RefuseArchive(err error) *api.Refusal {
	if bad, ok := errors.AsType[*archive.Error](err); ok {
		return situation.RefuseArchive(bad)
	}
	return refuseUpload(err)
}

// asNoSpace returns err as a refusal for lack of free space; nil if it has another cause.
func asNoSpace(err error) *api.Refusal {
	if err == nil {
		return nil
	}
	if no := refuseUpload(err); no.Kind == api.NoSpace {
		return no
	}
	return nil
}

// nameConfigField edits err, if it is about an archive size limit, to name the field of upgrade.Config that sets the
// limit. It returns err.
func nameConfigField(err error) error {
	if bad, ok := errors.AsType[*archive.Error](err); ok {
		switch bad.Limit {
		case archive.LimitSize:
			bad.Limit = "Config.MaxArchive"
		case archive.LimitUnpacked:
			bad.Limit = "Config.MaxUnpacked"
		}
	}
	return err
}
