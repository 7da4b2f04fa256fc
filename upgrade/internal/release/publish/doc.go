// Package publish maintains the directory that a maintainer serves: the archives of each release, and the feed.
//
//   - Archives are written first and the feed last, each by a rename, so the directory is always valid.
//   - A published archive never changes. Publishing the same release again has no effect, so a CI job can be repeated.
//   - The feed is verified before it is changed, so write access to the directory is not enough to get changes signed.
//   - Counters are in the order of the versions, so that no release locks a server out of a newer one.
//   - A release is compared with its predecessor, using only the feed. A lost key, platform or variant causes a
//     warning, as does a new signing key that a binary with other keys lacks. Only the keys of examined binaries are
//     compared.
//   - The serial is at least the Unix time, so servers accept a feed that was recreated, or restored and renewed.
//   - If the feed gets too large, old notes are dropped first, then old pre-releases, then old releases that no server
//     needs. The newest release of each channel is kept.
package publish
