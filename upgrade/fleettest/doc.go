// Package fleettest tests implementations of upgrade.Fleet, and has a fleet in memory for the tests of what uses one.
package fleettest
