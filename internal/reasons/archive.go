package reasons

// Why an archive, a policy, or an input of packing and signing is refused.
const (
	// The file is neither a zip nor a gzipped tar.
	NotAnArchive = "NotAnArchive"
	// The archive ends early.
	Truncated = "Truncated"
	// The archive does not decompress to what its headers declare.
	Corrupt = "Corrupt"
	// The content does not have the digest that sha256sums, the upload or the record names.
	DigestMismatch = "DigestMismatch"
	// The archive contradicts itself or its format.
	Malformed = "Malformed"
	// The archive has bytes that no listing shows.
	HiddenData = "HiddenData"
	// Two entries of the archive share bytes.
	Overlap = "Overlap"
	// The archive uses a feature of its format that no release needs, or the server cannot do what was asked.
	Unsupported = "Unsupported"
	// An entry of the archive is encrypted.
	Encrypted = "Encrypted"
	// The archive has more entries than allowed.
	TooManyFiles = "TooManyFiles"
	// An entry has a name that is not safe on every system.
	BadName = "BadName"
	// Two entries have one name, ignoring case, or a file is also a directory.
	DuplicateName = "DuplicateName"
	// An entry is a link, device, pipe or socket.
	SpecialFile = "SpecialFile"
	// An entry has the setuid, setgid or sticky bit.
	SetuidRefused = "SetuidRefused"
	// A file under bin/ is not at bin/OS/ARCH/NAME or bin/OS/ARCH/VARIANT/NAME.
	BadLayout = "BadLayout"
	// The archive has no sha256sums.
	NoSums = "NoSums"
	// The file sha256sums is not in the format of sha256sum.
	BadSums = "BadSums"
	// A file that sha256sums lists is not in the archive.
	FileMissing = "FileMissing"
	// A file of the archive is not listed in sha256sums.
	FileNotListed = "FileNotListed"
	// The archive has no manifest.json, which only earlier versions refuse.
	NoManifest = "NoManifest"
	// The file manifest.json is not acceptable.
	BadManifest = "BadManifest"
	// The archive, one of its files or all of them have more bytes than allowed.
	TooLarge = "TooLarge"
	// No key is trusted, and unsigned archives are not allowed.
	NoKeys = "NoKeys"
	// The archive has no signature.
	Unsigned = "Unsigned"
	// The archive is signed only by keys that are not trusted.
	UnknownKey = "UnknownKey"
	// A signature in the name of a trusted key was not made by it, or is not in the accepted form.
	BadSignature = "BadSignature"
	// Too few of the trusted keys have signed the archive.
	ThresholdUnmet = "ThresholdUnmet"
	// The counter of the archive is too low, or a restore of data was asked of a rollback that began without it.
	RolledBack = "RolledBack"
	// The archive is past its expiry.
	Expired = "Expired"
	// The archive was made in the future, so a clock is wrong.
	NotYetValid = "NotYetValid"
	// The archive is a release of another product.
	WrongProduct = "WrongProduct"
	// The archive has nothing for a platform that is needed.
	NoPlatform = "NoPlatform"
	// The archive has files for the platform, but not the program.
	NoProgram = "NoProgram"
	// The program does not run on the platform that it is packed for.
	WrongMachine = "WrongMachine"
	// The settings for accepting archives contradict each other, or say too little.
	BadPolicy = "BadPolicy"
	// What was given to pack or sign cannot be packed or signed.
	BadInput = "BadInput"
	// The key is no minisign key, or its password is wrong.
	BadKey = "BadKey"
)
