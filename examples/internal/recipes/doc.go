// Package recipes tests the examples of packages daemon and httpserver as real servers. Its tests build the program in
// testdata/app together with the files of those examples, and upgrade each recipe under load.
package recipes
