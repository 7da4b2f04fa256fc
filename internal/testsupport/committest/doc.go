// Package committest builds programs of this module as they were at a released
// commit, for tests that run them beside the ones of today.
package committest
