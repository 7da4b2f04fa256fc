package tracking

// A Note is what a caller says about a request. Nobody has verified it, so it stands beside
// the authenticated principal and never in its place.
type Note struct {
	Reason    string `json:"reason,omitempty"`     // why, in the caller's words
	LocalUser string `json:"local_user,omitempty"` // the caller's name on its own machine
}
