// Package recipes tests the examples of packages daemon and httpserver as real servers. Its tests add the files of
// those examples to the server of package testapp, and upgrade each recipe under load.
package recipes
