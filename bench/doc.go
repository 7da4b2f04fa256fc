// Package bench measures the library's performance on one server, each figure together with its baseline. It is a
// separate module, so that the libraries used for comparison stay out of the library's go.mod.
package bench
