// Package systemdtest boots a real systemd for a test, to run units in: a machine of
// package machinetest that comes up within seconds.
package systemdtest
