package api_test

import (
	"errors"
	"fmt"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// A deployment tool decides by the reason of a refusal, and never by its message.
func ExampleRefusal() {
	// This stands for the result of Orchestrator.Start, or of httpapi.Client.Run.
	var err error = &api.Refusal{
		Reason: api.ReasonPrerequisiteFailed,
		Checks: []api.Check{{ID: api.CheckFailedBefore, Member: "m1"}},
	}

	var refusal *api.Refusal
	if !errors.As(err, &refusal) {
		fmt.Println("not a refusal:", err)
		return
	}

	switch refusal.Reason {
	case api.ReasonRunInProgress:
		fmt.Println("try again later")
	case api.ReasonPrerequisiteFailed:
		for _, check := range refusal.Checks {
			fmt.Println(check.Member, "fails the check", check.ID)
		}
	default:
		fmt.Println(refusal.Message, refusal.Remedy)
	}
	// Output: m1 fails the check failed-before
}
