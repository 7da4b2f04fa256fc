// Package term formats text for terminals. It detects a stream's capabilities, colors and measures lines, and aligns
// tables.
//
// It knows nothing about upgrades, and imports only general helpers from this module.
//
// Start with Machine in terminal.go, whose Stream and Size methods provide the settings that the other files use.
package term
