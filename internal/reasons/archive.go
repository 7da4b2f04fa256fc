package reasons

// Archive verification, packing and signing. [refusal]
// In a cluster, every member verifies the archive. If one member rejects it, the run fails with that reason.
const (
	// The file is neither a zip nor a gzipped tar.
	NotAnArchive = "NotAnArchive" // Upload the release archive itself.
	// The archive is truncated.
	Truncated = "Truncated" // Download or upload it again.
	// The decompressed data does not match the archive's headers.
	Corrupt = "Corrupt" // Download or upload the archive again.
	// A checksum differs from the one in `sha256sums`, the upload request or the record.
	DigestMismatch = "DigestMismatch" // Download or upload the archive again.
	// The archive is inconsistent, or violates its file format.
	Malformed = "Malformed" // Use the archive as published, or rebuild it with `pack`.
	// The archive contains data outside its listed entries.
	HiddenData = "HiddenData" // Use the archive as published, or rebuild it with `pack`.
	// The entries of the archive overlap, or declare more data than it has.
	Overlap = "Overlap" // Use the archive as published, or rebuild it with `pack`.
	// The archive uses an unsupported zip or tar feature, or the server does not support the request.
	Unsupported = "Unsupported" // Rebuild the archive with `pack`, or check the available actions in `status`.
	// An entry of the archive is encrypted.
	Encrypted = "Encrypted" // Use the archive as published, or rebuild it with `pack`.
	// The archive has more entries than allowed.
	TooManyFiles = "TooManyFiles" // Use the archive as published, or rebuild it with `pack`.
	// An entry's name is not safe on every operating system.
	BadName = "BadName" // Use the archive as published, or rebuild it with `pack`.
	// Two entries have the same name, ignoring case, or a path is both a file and a directory.
	DuplicateName = "DuplicateName" // Use the archive as published, or rebuild it with `pack`.
	// An entry is a link, device, pipe or socket.
	SpecialFile = "SpecialFile" // Use the archive as published, or rebuild it with `pack`.
	// An entry has the setuid, setgid or sticky bit.
	SetuidRefused = "SetuidRefused" // Use the archive as published, or rebuild it with `pack`.
	// A file under `bin/` is not at `bin/OS/ARCH/NAME` or `bin/OS/ARCH/VARIANT/NAME`.
	BadLayout = "BadLayout" // Use the archive as published, or rebuild it with `pack`.
	// The archive has no `sha256sums` file.
	NoSums = "NoSums" // Use the archive as published, or rebuild it with `pack`.
	// `sha256sums` is not in the format that `sha256sum` writes.
	BadSums = "BadSums" // Use the archive as published, or rebuild it with `pack`.
	// A file listed in `sha256sums` is missing from the archive.
	FileMissing = "FileMissing" // Use the archive as published, or rebuild it with `pack`.
	// A file in the archive is not listed in `sha256sums`.
	FileNotListed = "FileNotListed" // Use the archive as published, or rebuild it with `pack`.
	// The archive has no `manifest.json`, which an earlier server required.
	NoManifest = "NoManifest" // Use the archive as published, or rebuild it with `pack`.
	// `manifest.json` is invalid.
	BadManifest = "BadManifest" // Use the archive as published, or rebuild it with `pack`.
	// The archive, one of its files or their total size exceeds a limit.
	TooLarge = "TooLarge" // Make the archive smaller, or raise the limit in the message.
	// No trusted key is configured, and unsigned archives are not allowed.
	NoKeys = "NoKeys" // Configure the public key that verifies your releases.
	// The archive has no signature. [failure, refusal]
	Unsigned = "Unsigned" // Alternatively, allow unsigned archives.
	// The archive is signed only by keys that are not trusted. [failure, refusal]
	UnknownKey = "UnknownKey"
	// A signature claims to be from a trusted key, but is invalid or has an unsupported format.
	BadSignature = "BadSignature" // Do not use this archive. Download it again from its publisher.
	// Too few of the trusted keys have signed the archive. [failure, refusal]
	ThresholdUnmet = "ThresholdUnmet"
	// The release counter is too low, or `--restore-data` was added after a rollback had started. [failure, refusal]
	// Alternatively, pack with a higher `--counter`.
	RolledBack = "RolledBack" // To restore the data, run `put-back --restore-data` on each machine.
	// The archive has expired. [failure, refusal]
	Expired = "Expired" // If the server's clock is wrong, correct it instead.
	// The archive's creation time is in the future, so a clock is wrong. [failure, refusal]
	NotYetValid = "NotYetValid"
	// The archive is a release of another product.
	WrongProduct = "WrongProduct" // Use an archive of this product.
	// The archive has no files for a member's OS and architecture. [failure, feed, refusal]
	// An automatic update also waits if the release lacks the variant that a member runs; `latest` installs it anyway.
	NoPlatform = "NoPlatform"
	// The archive has files for the platform, but not the server's binary.
	NoProgram = "NoProgram" // Use an archive that has the binary for every member.
	// The binary was not built for the platform that it is packed for.
	WrongMachine = "WrongMachine" // Build it for that platform, and pack again.
	// The archive verification settings are contradictory or incomplete.
	BadPolicy = "BadPolicy" // Fix those settings.
	// The input for packing or signing is invalid.
	BadInput = "BadInput" // Fix the reported error.
	// The key is not a minisign key, or the password is wrong.
	BadKey = "BadKey" // Use a key from `keygen` or minisign, with its password.
)
