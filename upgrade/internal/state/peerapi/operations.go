// Package peerapi declares the part of the HTTP API that applications do not see: what members ask each other,
// and what they ask a new binary.
package peerapi

import (
	"context"
	"encoding/json"
	"io"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/runstate"
)

// Operations are what package httpapi needs from the engine beyond its public methods. They serve the routes between
// members, and those for clients of Digital Rebar Provision.
type Operations interface {
	// PeerReport returns this member's description of itself.
	PeerReport(ctx context.Context) (Report, error)

	// PeerBlob opens an archive that the record refers to, and returns its size. The caller closes the reader.
	PeerBlob(ctx context.Context, d archive.Digest) (io.ReadSeekCloser, int64, error)

	// PeerLook makes this member reread the record.
	PeerLook(ctx context.Context) error

	// PeerQuestion answers a query about this member's replica and its traffic.
	PeerQuestion(ctx context.Context, question json.RawMessage) (json.RawMessage, error)

	// PeerFeed returns this member's copy of the signed feed. If fresh is true, it polls the feed first.
	PeerFeed(ctx context.Context, fresh bool) (SignedFeed, error)

	// PeerEndBake ends this member's bake time. Another member requests this before it commits the upgrade.
	PeerEndBake(ctx context.Context) error

	// Record returns the current or last run, as it is stored in the record.
	Record(ctx context.Context) (runstate.Run, error)

	// Installed reports whether the running binary is that of the staged release.
	Installed(ctx context.Context) (bool, error)
}
