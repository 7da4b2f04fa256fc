package api

// An Answer is what a program says when it is probed.
type Answer struct {
	Nonce   string `json:"nonce"`
	Product string `json:"product"`
	Version string `json:"version"`
	Variant string `json:"variant"`
	OS      string `json:"os"`
	Arch    string `json:"arch"`
	Reads   []int  `json:"reads"`  // record formats
	Writes  int    `json:"writes"` // record format

	Features string `json:"features,omitempty"` // as in tracking.Report, separated by spaces
}
