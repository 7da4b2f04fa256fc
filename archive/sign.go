package archive

import (
	"fmt"
	"io"
	"strings"
)

// Sign copies the archive in src to dst, and adds a signature made with key, replacing any earlier one by that key. The
// first signature is stored as sha256sums.minisig, further ones as sha256sums.<KEY ID>.minisig. trustedComment is the
// signed comment that minisign shows; if empty, it names the release. The output is reproducible, and has the form
// that [Repack] describes.
//
// Sign first verifies the whole archive. If [Check] would refuse it regardless of policy, the error is an [*Error], and
// nothing is written to dst.
func Sign(dst io.Writer, src io.ReaderAt, size int64, key PrivateKey, trustedComment string) error {
	if key.IsZero() {
		return refuseZeroKey()
	}
	if len(trustedComment) > 1024 || !plainText(trustedComment) {
		return refuse(BadInput, "", "the trusted comment is too long, or has control characters")
	}

	// Never sign an archive whose files do not match sha256sums.
	release, err := verifyForRepacking(src, size)
	if err != nil {
		return err
	}
	head := release.head

	name, replaces := placeSignature(head, key.ID())
	if !replaces {
		if err := admitSignature(len(release.members), len(head.Signatures)); err != nil {
			return err
		}
	}
	if trustedComment == "" {
		trustedComment = defaultComment(release.manifest, head)
	}

	// A new signature goes after the last existing one or, if there is none, after sha256sums.
	signature := addition{member: contentMember(name, key.sign(head.Sums, trustedComment)), after: SumsName}
	for _, file := range release.container.files {
		if isSignatureName(file.name) {
			signature.after = file.name
		}
	}
	return operationError("sign", release.write(dst, signature))
}

// signPacked returns the files with the signatures of sums by keys, as calls of Sign would add them, and records the
// signers in release.
func signPacked(release *Release, sums []byte, keys []PrivateKey) ([]packMember, error) {
	head := Head{Sums: sums, Signatures: make(map[string][]byte)}
	var signatures []packMember
	for _, key := range keys {
		if key.IsZero() {
			return nil, refuseZeroKey()
		}
		name, repeated := placeSignature(head, key.ID())
		if repeated {
			continue
		}

		entries := 1 + len(signatures) + len(release.Files) // the first is sha256sums
		if err := admitSignature(entries, len(signatures)); err != nil {
			return nil, err
		}

		head.Signatures[name] = key.sign(sums, defaultComment(release.Manifest, head))
		signatures = append(signatures, contentMember(name, head.Signatures[name]))
		release.SignedBy = append(release.SignedBy, key.ID())
		release.Unsigned = false
	}
	return signatures, nil
}

func refuseZeroKey() *Error { return refuse(BadKey, "", "there is no key to sign with") }

// admitSignature refuses a further signature if an archive with so many entries and signatures is full.
func admitSignature(entries, signatures int) error {
	if entries == MaxEntries {
		return refuse(TooManyFiles, "", fmt.Sprintf("no signature can be added: the archive has %d entries", MaxEntries))
	}
	if signatures == maxSignatures {
		return refuse(TooManyFiles, "", fmt.Sprintf("no signature can be added: the archive has %d", maxSignatures))
	}
	return nil
}

// defaultComment returns the text that names a release inside its signature (minisign's trusted comment), for signers
// who supply none. m is zero if there is no manifest.
func defaultComment(m Manifest, h Head) string {
	switch {
	case m.Version == "":
		return "release " + string(DigestOf(h.Sums))
	case m.Counter == 0:
		return m.Product + " " + m.Version
	}
	return fmt.Sprintf("%s %s counter %d", m.Product, m.Version, m.Counter)
}

// plainText reports whether s is valid UTF-8 without ASCII control characters.
func plainText(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0x7f || r == 0xfffd })
}

// placeSignature chooses the file name for a new signature by the key id, and reports whether the archive already has
// that file. The name is sha256sums.minisig, unless another key's signature occupies it; then it includes id.
func placeSignature(h Head, id string) (name string, replaces bool) {
	const first = SumsName + signatureSuffix
	content, taken := h.Signatures[first]
	existing, err := parseSignature(first, content)
	takenByOtherKey := taken && err == nil && formatKeyID(existing.KeyID) != id
	if !takenByOtherKey {
		return first, taken
	}

	name = signatureName(id)
	_, replaces = h.Signatures[name]
	return name, replaces
}
