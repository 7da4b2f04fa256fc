package archive

import (
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
)

// These are the values of [Error.Reason]: why an archive, a policy, or an input of [Pack] or [Sign] was refused. They
// are never renamed, and their meaning never changes. New ones may be added.
const (
	// Problems with the zip or tar structure.
	NotAnArchive = reasons.NotAnArchive // the file is neither zip nor gzip-tar; Detail names its type
	Truncated    = reasons.Truncated    // the archive ends early
	Malformed    = reasons.Malformed    // the archive is inconsistent or violates its format
	HiddenData   = reasons.HiddenData   // the archive has too many bytes that belong to no listed file
	Overlap      = reasons.Overlap      // the entries declare more bytes than the archive has
	Unsupported  = reasons.Unsupported  // the archive uses an unsupported feature of its format
	Encrypted    = reasons.Encrypted    // an entry is encrypted
	Corrupt      = reasons.Corrupt      // the data does not decompress to what its headers declare
	TooLarge     = reasons.TooLarge     // the archive, a file or the unpacked total exceeds a size limit
	TooManyFiles = reasons.TooManyFiles // the archive has more than MaxEntries entries, or too many signatures
	BadName      = reasons.BadName      // a file name is not safe on every platform
	// Two entries have the same name, ignoring case, or a file is also a directory.
	DuplicateName = reasons.DuplicateName
	SpecialFile   = reasons.SpecialFile   // an entry is a link, device, pipe or socket
	SetuidRefused = reasons.SetuidRefused // an entry has the setuid, setgid or sticky bit
	BadLayout     = reasons.BadLayout     // a file under bin/ is not named bin/<os>/<arch>[/<variant>]/<name>

	// Problems with the checksums or the manifest.
	NoSums         = reasons.NoSums         // the archive has no file sha256sums
	BadSums        = reasons.BadSums        // sha256sums is not in the format that sha256sum writes
	FileMissing    = reasons.FileMissing    // a file is listed in sha256sums, but not in the archive
	FileNotListed  = reasons.FileNotListed  // a file is in the archive, but not listed in sha256sums
	DigestMismatch = reasons.DigestMismatch // a file does not match its digest in sha256sums
	NoManifest     = reasons.NoManifest     // manifest.json is missing; found only in stored records
	BadManifest    = reasons.BadManifest    // manifest.json is invalid

	// Problems with signatures and validity.
	NoKeys         = reasons.NoKeys         // the policy names no key, and unsigned archives are not allowed
	Unsigned       = reasons.Unsigned       // the archive has no signature
	UnknownKey     = reasons.UnknownKey     // the archive is signed only by untrusted keys
	BadSignature   = reasons.BadSignature   // a signature is malformed, or claims a trusted key but does not verify
	ThresholdUnmet = reasons.ThresholdUnmet // too few of the trusted keys have signed
	RolledBack     = reasons.RolledBack     // the release is a downgrade: its counter is below Policy.Floor
	Expired        = reasons.Expired        // the release is past its expiry time
	NotYetValid    = reasons.NotYetValid    // the release was created in the future, so a clock is wrong
	WrongProduct   = reasons.WrongProduct   // the release belongs to another product

	// Problems with the binaries.
	NoPlatform   = reasons.NoPlatform   // the archive has no files for a required platform
	NoProgram    = reasons.NoProgram    // the archive has files for the platform, but not the server binary
	WrongMachine = reasons.WrongMachine // the binary is not an executable for its platform

	// Mistakes of the caller.
	BadPolicy = reasons.BadPolicy // the Policy is inconsistent or incomplete
	BadInput  = reasons.BadInput  // the input of Pack or Sign is invalid
	BadKey    = reasons.BadKey    // a key is not a valid minisign key, or its password is wrong
)

// An Error explains why an archive was refused. Other failures, such as an I/O error of the [Store], do not have this
// type.
type Error struct {
	Reason string // a stable code for the refusal, such as Unsigned or Expired
	Name   string // the affected file in the archive; empty if the whole archive is affected
	Detail string // describes the problem in one clause that is safe to print
	Err    error  // the underlying error, or nil

	// Limit names the setting to raise if Reason is [TooLarge]: [LimitSize], [LimitUnpacked], or a name that a caller
	// of this package has substituted. It is empty if the limit is fixed.
	Limit string
}

// These are the values of [Error.Limit]. Each is the name of the [Policy] field whose size limit was exceeded.
const (
	LimitSize     = "MaxSize"
	LimitUnpacked = "MaxUnpacked"
)

// Error returns the affected file, the problem and its remedy.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString("archive: ")
	if e.Name != "" {
		b.WriteString(quoteName(e.Name) + ": ")
	}
	b.WriteString(e.Detail)
	if e.Err != nil {
		b.WriteString(": " + e.Err.Error())
	}
	if r := e.Remedy(); r != "" {
		b.WriteString("; " + r)
	}
	return b.String()
}

// Unwrap returns the underlying error, which may be nil.
func (e *Error) Unwrap() error { return e.Err }

// Remedy returns one clause of advice on how to fix the problem, or "" for an unknown Reason.
func (e *Error) Remedy() string {
	switch e.Reason {
	// The file, its structure or its checksums.
	case NotAnArchive:
		return "send the release archive itself, a .zip or .tar.gz"
	case Truncated, Corrupt, DigestMismatch:
		return "fetch or upload the archive again, and pack it again if that does not help"
	case Malformed, HiddenData, Overlap, Unsupported, Encrypted, BadName, DuplicateName, SpecialFile, SetuidRefused,
		BadLayout, FileMissing, FileNotListed, NoSums, BadSums, NoManifest, BadManifest, TooManyFiles:
		return "use the archive as it was published; if it is not signed yet, recreate it with the pack command"
	case TooLarge:
		if e.Limit == "" { // the limit is fixed, so there is no setting to raise
			return "remove unneeded files from the archive"
		}
		name := e.Limit
		if name == LimitSize {
			name = "MaxArchive" // the setting from which a server fills Policy.MaxSize
		}
		return "remove unneeded files from the archive, or raise " + name + " on the server"

	// Signatures and validity.
	case NoKeys:
		return "configure the public key that signs releases"
	case Unsigned:
		return "sign the archive, or allow unsigned ones explicitly"
	case UnknownKey:
		return "sign with a key that the server trusts; add this key to the server only if it was never revoked"
	case BadSignature:
		return "do not use this archive; fetch it again from its publisher"
	case ThresholdUnmet:
		return "have it signed with further keys"
	case RolledBack:
		if e.Name == ManifestName { // the release has no counter, or no manifest at all
			return "make the archive with the pack command, and with a counter that is not lower"
		}
		return "use a newer release; if this one is newer, pack it with a counter that is not lower"
	case Expired:
		return "use a newer release, or set the clock of this machine"
	case NotYetValid:
		return "set the clock of this machine"
	case WrongProduct:
		return "use an archive of this product"

	// The binaries.
	case NoPlatform, NoProgram:
		return "use an archive that has the binary for every member"
	case WrongMachine:
		return "build the binary for that platform and pack again"

	// Mistakes of the caller.
	case BadPolicy:
		return "fix the settings that define which archives are accepted"
	case BadInput:
		return "fix the error, then pack or sign again"
	case BadKey:
		return "use an unmodified key from upgrade keygen or minisign, with its password"
	}
	return ""
}

// refuse returns an Error about the file name, or about the whole archive if name is empty.
func refuse(reason, name, detail string) *Error {
	return &Error{Reason: reason, Name: name, Detail: detail}
}

// tooLarge returns a TooLarge Error for the named limit of the Policy.
func tooLarge(limit, name, detail string) *Error {
	return &Error{Reason: TooLarge, Name: name, Detail: detail, Limit: limit}
}

// digestMismatch returns the Error for a file whose content differs from its digest in sha256sums.
func digestMismatch(name string) *Error {
	return &Error{Reason: DigestMismatch, Name: name, Detail: "is not what " + SumsName + " says", Err: ErrDigest}
}

// quoteName shortens and quotes a file name as needed for printing. A name from an archive could otherwise forge log
// lines or control a terminal.
func quoteName(name string) string {
	plain := name != ""
	for i := range len(name) {
		if !nameByte(name[i]) {
			plain = false
		}
	}

	const maxShown = 120
	ellipsis := ""
	if len(name) > maxShown {
		name = name[:maxShown]
		ellipsis = "…"
	}
	if plain {
		return name + ellipsis
	}
	return strconv.QuoteToASCII(name) + ellipsis
}
