package journal

import "github.com/leaderlast/leaderlast/archive"

// A Predecessor holds the old binary's own results, against which the new binary's next-upgrade check is compared; see
// package nextupgrade.
type Predecessor struct {
	Passed  []string       `json:"passed"`             // aspects that New must pass too; nil if Old has no such check
	Feed    string         `json:"feed,omitempty"`     // URL of the feed, without credentials
	FeedDir string         `json:"feed_dir,omitempty"` // directory of the feed copy that Old verified
	FeedSum archive.Digest `json:"feed_sum,omitempty"` // digest of that copy

	// Signers are the public keys that have signed the release of New, if the copy may lack their signatures only
	// because it is older than that release.
	Signers []string `json:"signers,omitempty"`

	FeedBuiltIn bool `json:"feed_built_in,omitempty"` // Old configures a feed regardless of the environment
}
