// Package features knows the version of this library, and the oldest one that it cooperates with. It also finds the
// version of another member or binary.
package features
