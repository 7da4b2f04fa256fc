// Package machinetest starts containers that act as machines in a test. Each uses the binaries installed on this
// machine, in an otherwise empty file system. It has its own processes and loopback interface, and stops with the test.
package machinetest
