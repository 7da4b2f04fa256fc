// Package linktest creates versions of a binary for tests. The versions differ only in strings set by the linker
// (-ldflags "-X main.version=1.1.0"). Linking takes longer than most upgrades, so the package links once and patches
// the strings in each copy.
package linktest
