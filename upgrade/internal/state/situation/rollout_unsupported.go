package situation

import (
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// RolloutUnsupported reports whether a server has refused a request because its library version predates the rollout
// options, such as --waves.
func RolloutUnsupported(refusal *api.Refusal) bool {
	return refusal.Reason == reasons.BadRequest && strings.Contains(refusal.Message, `unknown field "rollout"`)
}
