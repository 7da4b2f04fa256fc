// Package systemdtest boots a real systemd in a machinetest container, so that tests can run units. Booting takes a few
// seconds.
package systemdtest
