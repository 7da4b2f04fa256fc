package journal

import "github.com/leaderlast/leaderlast/archive"

// A Predecessor is what Old has found about itself for the check next-upgrade of New: see package nextupgrade.
type Predecessor struct {
	Passed  []string       `json:"passed"`             // the aspects that New must pass too; nil if Old has no such check
	Feed    string         `json:"feed,omitempty"`     // its address, without credentials
	FeedDir string         `json:"feed_dir,omitempty"` // where the copy of the feed is stored that Old has verified
	FeedSum archive.Digest `json:"feed_sum,omitempty"` // of that copy

	// Signers are the public keys that have signed the release of New, if the copy may lack their signatures only
	// because it is older than that release.
	Signers []string `json:"signers,omitempty"`

	FeedBuiltIn bool `json:"feed_built_in,omitempty"` // Old sets a feed itself, whatever the environment says
}
