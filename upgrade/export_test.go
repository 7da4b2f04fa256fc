package upgrade

import "github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"

// BackBy is how BootWith gives the guard a Replacer of the application's own.
func BackBy(own func(Program) Replacer) guard.Back { return restoreWith(own) }
