package httpapi

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"mime"
	"net/http"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// archiveTooLarge returns the refusal for an upload that exceeds Config.MaxUpload. The remedy mentions that field only
// if raising MaxArchive would not be enough.
func (h *Handler) archiveTooLarge() *api.Refusal {
	limit := min(h.c.MaxUpload, h.c.Upgrader.MaxArchive())
	remedy := "Pack less, or raise Config.MaxArchive of the server"
	if !h.followsMaxArchive {
		remedy += ", and with it MaxUpload of its httpapi.Config, which has refused this upload"
	}
	return &api.Refusal{Kind: api.TooLarge, Reason: ReasonBodyTooLarge, Remedy: remedy + ".",
		Message: fmt.Sprintf("the archive is larger than the %d bytes that this server accepts", limit)}
}

// checkUploadHeaders returns an error if the Content-Encoding or Content-Type of r is not valid for an archive.
func checkUploadHeaders(r *http.Request) error {
	if coding := r.Header.Get("Content-Encoding"); coding != "" && !strings.EqualFold(coding, "identity") {
		return &api.Refusal{Kind: api.Invalid, Reason: ReasonMediaType,
			Message: fmt.Sprintf("the body is sent with Content-Encoding %q", coding),
			Remedy:  "Send the archive as it is, without Content-Encoding."}
	}

	sent := r.Header.Get("Content-Type")
	if sent == "" {
		return nil
	}
	kind, _, _ := mime.ParseMediaType(sent)
	switch kind {
	case "application/octet-stream", "application/zip", "application/x-zip-compressed",
		"application/gzip", "application/x-gzip", "application/tar+gzip", "application/x-gtar", "application/x-compressed-tar":
		return nil
	}

	refusal := &api.Refusal{Kind: api.Invalid, Reason: ReasonMediaType,
		Message: fmt.Sprintf("the body is sent as %q", sent),
		Remedy:  "Send the bytes of the archive as Content-Type: application/octet-stream."}
	if strings.HasPrefix(kind, "multipart/") {
		refusal.Message = fmt.Sprintf("the body is a form (%s), not an archive", kind)
	}
	return refusal
}

// declaredDigest returns the body's digest from the sha256 parameter or the Content-Digest header, or "" if the client
// sent neither.
func declaredDigest(r *http.Request) (archive.Digest, error) {
	var found archive.Digest

	// add records one decoded digest, or reports its decoding error. All digests must be equal.
	add := func(raw []byte, decodeErr error, where, value string) error {
		if decodeErr != nil || len(raw) != 32 {
			return badRequest("%s is %q, which is not a SHA-256 digest", where, value)
		}
		digest := archive.Digest("sha256:" + hex.EncodeToString(raw))
		if found != "" && found != digest {
			return badRequest("two digests are announced for the body, %s and %s", found, digest)
		}
		found = digest
		return nil
	}

	for _, value := range r.URL.Query()["sha256"] {
		raw, err := hex.DecodeString(strings.TrimPrefix(value, "sha256:"))
		if err := add(raw, err, "the parameter sha256", value); err != nil {
			return "", err
		}
	}

	for _, value := range sha256ValuesOfContentDigest(r.Header) {
		inner, enclosed := cutColons(value)
		if !enclosed {
			return "", badRequest("Content-Digest is %q, which is not a SHA-256 digest", value)
		}
		raw, err := base64.StdEncoding.DecodeString(inner)
		if err := add(raw, err, "Content-Digest", value); err != nil {
			return "", err
		}
	}
	return found, nil
}

// sha256ValuesOfContentDigest returns the sha-256 values in the Content-Digest header, without their parameters. The
// header is a dictionary (RFC 8941, 3.2), in which unknown algorithms are to be ignored (RFC 9530, 2).
func sha256ValuesOfContentDigest(header http.Header) []string {
	var values []string
	dictionary := strings.Join(header.Values("Content-Digest"), ",")
	for field := range strings.SplitSeq(dictionary, ",") {
		name, withParameters, _ := strings.Cut(strings.TrimSpace(field), "=")
		if strings.EqualFold(name, "sha-256") {
			value, _, _ := strings.Cut(withParameters, ";")
			values = append(values, value)
		}
	}
	return values
}

// cutColons returns value without the colons that enclose a byte sequence in RFC 8941, and whether both were present.
func cutColons(value string) (inner string, enclosed bool) {
	rest, opened := strings.CutPrefix(strings.TrimSpace(value), ":")
	inner, closed := strings.CutSuffix(rest, ":")
	return inner, opened && closed
}
