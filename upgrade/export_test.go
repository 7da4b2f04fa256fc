package upgrade

import "github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"

// BackBy exports restoreWith for tests.
func BackBy(own func(Program) Replacer) guard.Back { return restoreWith(own) }
