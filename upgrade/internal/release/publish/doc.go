// Package publish keeps the folder that a maintainer serves: the archives of each release, and the feed.
//
//   - Archives are written first and the feed last, each by a rename. So the folder is valid at every moment.
//   - A published archive is never changed. To publish the same release again changes nothing, so a CI job can be repeated.
//   - The feed is verified before it is changed: whoever can write the folder must not get their changes signed.
//   - Counters are in the order of the versions, so that no release locks a server out of a newer one.
//   - A release is compared with the one before, using only the feed. A lost key, platform or variant is a warning.
//     So is a new signing key that a binary with other keys lacks. Only the keys of examined binaries are compared.
//   - The serial is at least the time in seconds. So servers accept a feed that was begun again, or restored and renewed.
//   - If the feed gets too large, old notes go first, then old pre-releases, then old releases that no server
//     needs. The newest release of each channel stays.
package publish
