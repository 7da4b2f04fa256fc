package archive

import (
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
)

// Reasons why an archive, a policy or an input of Pack and Sign is refused.
// They are for programs; they are never renamed, and their meaning never
// changes. A caller must be prepared for ones it does not know.
const (
	// The container.
	NotAnArchive  = reasons.NotAnArchive  // neither zip nor gzip-tar; Detail names what it is
	Truncated     = reasons.Truncated     // ends early
	Malformed     = reasons.Malformed     // contradicts itself or the format
	HiddenData    = reasons.HiddenData    // bytes before, between or after the files that no listing shows
	Overlap       = reasons.Overlap       // two entries share bytes
	Unsupported   = reasons.Unsupported   // a feature of the format that no release needs
	Encrypted     = reasons.Encrypted     // an entry is encrypted
	Corrupt       = reasons.Corrupt       // does not decompress to what its headers declare
	TooLarge      = reasons.TooLarge      // more bytes than allowed: archive, file or all files
	TooManyFiles  = reasons.TooManyFiles  // more than MaxEntries
	BadName       = reasons.BadName       // a name that is not safe everywhere
	DuplicateName = reasons.DuplicateName // two entries of one name, case aside, or a file that is also a directory
	SpecialFile   = reasons.SpecialFile   // a link, device, pipe or socket
	SetuidRefused = reasons.SetuidRefused // setuid, setgid or sticky
	BadLayout     = reasons.BadLayout     // a file under bin/ that is not bin/<os>/<arch>[/<variant>]/<name>

	// What the archive says of itself.
	NoSums         = reasons.NoSums         // there is no sha256sums
	BadSums        = reasons.BadSums        // sha256sums is not what sha256sum writes
	FileMissing    = reasons.FileMissing    // listed, but not in the archive
	FileNotListed  = reasons.FileNotListed  // in the archive, but not listed
	DigestMismatch = reasons.DigestMismatch // content is not what sha256sums says
	NoManifest     = reasons.NoManifest     // there is no manifest.json; given by earlier versions only
	BadManifest    = reasons.BadManifest    // manifest.json is not acceptable

	// Trust.
	NoKeys         = reasons.NoKeys         // the policy names no key, and unsigned archives are not allowed
	Unsigned       = reasons.Unsigned       // no signature
	UnknownKey     = reasons.UnknownKey     // signatures by other keys only
	BadSignature   = reasons.BadSignature   // forged in a known key's name, or not of the accepted form
	ThresholdUnmet = reasons.ThresholdUnmet // signed by too few of the known keys
	RolledBack     = reasons.RolledBack     // counter below the floor
	Expired        = reasons.Expired        // past its expiry
	NotYetValid    = reasons.NotYetValid    // made in the future: a clock is wrong
	WrongProduct   = reasons.WrongProduct   // of another product

	// What it is for.
	NoPlatform   = reasons.NoPlatform   // nothing for a platform that has to be served
	NoProgram    = reasons.NoProgram    // files for the platform, but not the program
	WrongMachine = reasons.WrongMachine // the program does not run on its platform

	// The caller.
	BadPolicy = reasons.BadPolicy // the policy contradicts itself or says too little
	BadInput  = reasons.BadInput  // what Pack or Sign was given cannot be packed or signed
	BadKey    = reasons.BadKey    // not a minisign key, or the password is wrong
)

// An Error says why an archive was refused. Other errors while reading an archive, such
// as an I/O error of the Store, are not of this type.
type Error struct {
	Reason string // one of the constants above
	Name   string // of the file in the archive it is about; "" for the whole
	Detail string // what is wrong, one clause, safe to print
	Err    error  // cause, may be nil

	// Limit is what to raise where an archive is TooLarge: LimitSize, LimitUnpacked, or
	// the name that a caller of this package gives it. "" if that cannot be raised.
	Limit string
}

// Limits of a Policy, by the names of its fields.
const (
	LimitSize     = "MaxSize"
	LimitUnpacked = "MaxUnpacked"
)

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

func (e *Error) Unwrap() error { return e.Err }

// Remedy says what to do next, in one clause.
func (e *Error) Remedy() string {
	switch e.Reason {
	case NotAnArchive:
		return "send the release archive itself, a .zip or .tar.gz"
	case Truncated, Corrupt, DigestMismatch:
		return "fetch or upload the archive again, and pack it again if that does not help"
	case Malformed, HiddenData, Overlap, Unsupported, Encrypted, BadName, DuplicateName, SpecialFile, SetuidRefused,
		BadLayout, FileMissing, FileNotListed, NoSums, BadSums, NoManifest, BadManifest, TooManyFiles:
		return "use the archive as it was published; if it is not signed yet, recreate it with the pack command"
	case TooLarge:
		if e.Limit == "" {
			return "remove unneeded files from the archive"
		}
		name := e.Limit
		if name == LimitSize {
			name = "MaxArchive" // the setting from which a server fills Policy.MaxSize
		}
		return "remove unneeded files from the archive, or raise " + name + " on the server"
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
		if e.Name == ManifestName {
			return "make the archive with the pack command, and with a counter that is not lower"
		}
		return "use a newer release"
	case Expired:
		return "use a newer release, or set the clock of this machine"
	case NotYetValid:
		return "set the clock of this machine"
	case WrongProduct:
		return "use an archive of this product"
	case NoPlatform, NoProgram:
		return "use an archive that has the binary for every member"
	case WrongMachine:
		return "build the binary for that platform and pack again"
	case BadPolicy:
		return "fix the settings that define which archives are accepted"
	case BadInput:
		return "fix the error, then pack or sign again"
	case BadKey:
		return "use an unmodified key from upgrade keygen or minisign, with its password"
	}
	return ""
}

// refuse makes an Error; name is "" for the whole archive.
func refuse(reason, name, detail string) *Error {
	return &Error{Reason: reason, Name: name, Detail: detail}
}

// tooLarge makes an Error for what is above a limit of the Policy.
func tooLarge(limit, name, detail string) *Error {
	return &Error{Reason: TooLarge, Name: name, Detail: detail, Limit: limit}
}

// quoteName returns name as it may be printed: what an archive says may forge
// lines or drive a terminal.
func quoteName(name string) string {
	const most = 120
	plain := name != ""
	for i := range len(name) {
		plain = plain && nameByte(name[i])
	}
	switch {
	case !plain && len(name) > most:
		return strconv.QuoteToASCII(name[:most]) + "…"
	case !plain:
		return strconv.QuoteToASCII(name)
	case len(name) > most:
		return name[:most] + "…"
	}
	return name
}
