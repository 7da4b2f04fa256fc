// Package surface keeps the promise that what was written against this module
// goes on compiling: its test compares what a program can use of the public
// packages with a list of what there was. It has nothing but that test.
package surface
