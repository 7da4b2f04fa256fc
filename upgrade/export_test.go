package upgrade

import "github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"

// BackBy exports restoreWith for tests.
func BackBy(own func(Program) Replacer) guard.RestoreFunc { return restoreWith(own) }
