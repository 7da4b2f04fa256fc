// Package crashtest traces the system calls of code that writes files, to compute the states in which a power loss
// could leave those files.
package crashtest
