package peerapi

// An Answer is a binary's response to the probe, the brief start before an upgrade that queries its version.
type Answer struct {
	// Nonce repeats the random value with which the probe was started.
	Nonce string `json:"nonce"`
	// Product is the binary's product name.
	Product string `json:"product"`
	// Version is the binary's version.
	Version string `json:"version"`
	// Variant is the binary's build variant, or "" for the default build.
	Variant string `json:"variant"`
	// OS is the operating system for which the binary was built.
	OS string `json:"os"`
	// Arch is the architecture for which the binary was built.
	Arch string `json:"arch"`
	// Reads lists the format versions of the shared upgrade state that the binary can read.
	Reads []int `json:"reads"`
	// Writes is the format version of the shared upgrade state that the binary writes.
	Writes int `json:"writes"`

	// Features lists the library features that the binary supports, separated by spaces. See [runstate.Report].
	Features string `json:"features,omitempty"`
}
