// Package web has the code that the HTTP servers of the examples share: authentication, the response format, and common
// flags.
package web
