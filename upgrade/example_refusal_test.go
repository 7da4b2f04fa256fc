package upgrade_test

import (
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A Refusal has a machine-readable reason and a message for people. Package api has constants for the reasons.
func ExampleRefusal() {
	var err error = &upgrade.Refusal{
		Kind:    upgrade.Conflict,
		Reason:  api.ReasonAlreadyStaged,
		Message: "app 1.1.0 is staged already",
		Remedy:  "start it, or unstage it first",
	}
	fmt.Println(err)
	// Output: AlreadyStaged: app 1.1.0 is staged already
}
