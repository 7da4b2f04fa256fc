// Package committest builds binaries from the released commits of this module, for tests of compatibility with older
// library versions.
package committest
