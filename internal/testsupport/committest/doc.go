// Package committest builds binaries from the released commits of this module, for tests of their stored data, and of
// the oldest library version that this one cooperates with.
package committest
