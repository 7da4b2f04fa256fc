// Package surface guards source compatibility. It consists of one test, which compares the API of the public packages
// with a recorded list.
package surface
