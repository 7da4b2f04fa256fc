// Package faults injects faults into the example servers, so that tests and demos can show how a faulty release is
// rolled back.
//
// The fault of a binary is a [Kind], which the linker sets with -X. The server calls the hooks of an [Injector] at
// several points of its life. In a good release they do nothing. A binary that cannot be executed at all needs no
// support from this package.
package faults
