// Package deptest defines and checks the import rules of this module: the layers of the engine (layers.go), and the
// imports of each package (table.go). The rules keep the contracts independent of each other, large modules out of
// applications that do not need them, and test helpers out of all applications.
//
// It parses the source for all operating systems at once, and needs neither the go command nor a network.
package deptest
