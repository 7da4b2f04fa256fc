// Package machinetest starts small machines for a test, each a container on the programs
// of this one: everything else is empty, it has its own processes and a loopback of its
// own, and it ends with the test.
package machinetest
