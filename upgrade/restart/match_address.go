package restart

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"
)

// lookupTimeout limits the resolution of a host name while clients wait. After a timeout, the name is assumed to have
// the same address as it had for the previous binary.
const lookupTimeout = time.Second

// sameSpelling reports whether the previous binary requested the inherited socket h with exactly the network and
// address strings of k. JSON has replaced invalid UTF-8 in the stored key, and the conversion to runes does the same to
// k.
func (h *inheritedFile) sameSpelling(k key) bool {
	k.Addr = string([]rune(k.Addr))
	return h.key == k
}

// matches reports whether the inherited socket h can be reused for the Listen arguments k: it must be bound to the
// address that a new socket for k would get. If the address does not decide that (port 0, a file name, a failed
// lookup), it compares the spelling of the keys.
func (h *inheritedFile) matches(ctx context.Context, k key) bool {
	hasNoAddress := k.Kind == kindFile || k.Network == FromManager || h.network == ""
	if hasNoAddress {
		return h.sameSpelling(k)
	}
	if h.Kind != k.Kind || !h.isOnNetwork(k.Network) {
		return false
	}

	if strings.HasPrefix(h.network, "unix") {
		return h.isAtPath(k)
	}
	return h.isAtHostPort(ctx, k)
}

// isOnNetwork reports whether h belongs to network, regardless of the IP version in a name such as "tcp4".
func (h *inheritedFile) isOnNetwork(network string) bool {
	return strings.TrimRight(network, "46") == h.network
}

// isAtHostPort reports whether the inherited TCP or UDP socket h is bound to the address that want requests. Where the
// addresses cannot be compared, it reports whether h was once requested with the same spelling.
func (h *inheritedFile) isAtHostPort(ctx context.Context, want key) bool {
	have, err := netip.ParseAddrPort(h.addr)
	if err != nil {
		return h.sameSpelling(want)
	}
	host, service, err := net.SplitHostPort(want.Addr)
	if err != nil || strings.Contains(host, "%") { // h.addr has no IPv6 zone to compare
		return h.sameSpelling(want)
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	// Compare the ports.
	port, err := net.DefaultResolver.LookupPort(ctx, h.network, service)
	if err != nil || port == 0 { // port 0 requests any free port, so there is no number to compare
		return h.sameSpelling(want)
	}
	if port != int(have.Port()) {
		return false
	}

	// Compare the hosts.
	candidates, err := h.requestedIPs(ctx, want, host)
	if err != nil {
		return h.sameSpelling(want)
	}
	return h.isBoundToOneOf(candidates, have.Addr(), want)
}

// requestedIPs resolves host, the host part of want, to addresses of the IP version that want requests for the socket
// h. An empty host is the wildcard.
func (h *inheritedFile) requestedIPs(ctx context.Context, want key, host string) ([]net.IP, error) {
	if host == "" {
		return []net.IP{net.IPv6unspecified}, nil
	}

	// The requested network, such as "tcp4", is the socket's plain "tcp" or "udp" plus an optional IP version.
	ipVersion := want.Network[len(h.network):] // "4", "6" or ""
	return net.DefaultResolver.LookupIP(ctx, "ip"+ipVersion, host)
}

// isBoundToOneOf reports whether h, whose address is bound, satisfies the request want, which resolves to candidates.
// An unchanged request may keep any candidate. A changed one needs the candidate that package net would bind.
func (h *inheritedFile) isBoundToOneOf(candidates []net.IP, bound netip.Addr, want key) bool {
	isBoundTo := func(ip net.IP) bool {
		if ip.IsUnspecified() {
			// A wildcard's address families depend on the network, so h must have been requested with the same one.
			return bound.IsUnspecified() && h.Network == want.Network
		}
		return ip.Equal(bound.AsSlice())
	}

	if h.sameSpelling(want) {
		return slices.ContainsFunc(candidates, isBoundTo)
	}
	return isBoundTo(preferredIP(candidates))
}

// preferredIP returns the one of ips that package net would bind: the first IPv4 address, or else the first of all.
func preferredIP(ips []net.IP) net.IP {
	for _, ip := range ips {
		if ip.To4() != nil {
			return ip
		}
	}
	return ips[0]
}

// isAtPath reports whether clients that connect to the path in want reach the inherited Unix socket h.
func (h *inheritedFile) isAtPath(want key) bool {
	if isAbstract(want.Addr) { // an abstract socket has no file, so only the names can be compared
		return h.sameSpelling(want) || want.Addr == h.addr
	}

	wantedFile, err := os.Stat(want.Addr)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false
	case err != nil: // the server may have dropped the necessary privileges
		return h.sameSpelling(want)
	case h.File != (fileID{}): // the previous binary has passed the identity of the socket's file
		return h.File == idOf(wantedFile)
	}
	return h.isBoundToSocketFile(wantedFile, want)
}

// isBoundToSocketFile reports whether wantedFile, the file at the path in want, is the socket file of h. It compares
// paths, for a socket that was passed without the identity of its file.
func (h *inheritedFile) isBoundToSocketFile(wantedFile fs.FileInfo, want key) bool {
	boundFile, err := os.Stat(h.addr)
	sameFile := err == nil && os.SameFile(wantedFile, boundFile)
	if wantedFile.Mode()&fs.ModeSocket == 0 {
		return false
	}
	return h.sameSpelling(want) || sameFile
}

// isAbstract reports whether the address of a unix socket names no file.
func isAbstract(addr string) bool { return addr == "" || addr[0] == '@' || addr[0] == 0 }

// blocks reports whether h keeps a TCP or UDP socket of this network from binding to want.
func (h *inheritedFile) blocks(network string, want netip.AddrPort) bool {
	have, err := netip.ParseAddrPort(h.addr)
	if err != nil || !h.isOnNetwork(network) || have.Port() != want.Port() {
		return false
	}

	haveIP := have.Addr().Unmap()
	wantIP := want.Addr().Unmap().WithZone("")
	if !wantIP.IsValid() || wantIP.IsUnspecified() { // for a wildcard, the network determines the address family
		if strings.HasSuffix(network, "4") {
			wantIP = netip.IPv4Unspecified()
		} else {
			wantIP = netip.IPv6Unspecified()
		}
	}
	return haveIP == wantIP || covers(haveIP, h.Network, wantIP) || covers(wantIP, network, haveIP)
}

// covers reports whether wide is a wildcard that, bound on this network, includes addr.
func covers(wide netip.Addr, network string, addr netip.Addr) bool {
	dualStack := wide.Is6() && !strings.HasSuffix(network, "6")
	return wide.IsUnspecified() && (dualStack || wide.Is4() == addr.Is4())
}

// matchesActivated reports whether h, a socket from the service manager, has the name or address that k requests.
func (h *inheritedFile) matchesActivated(ctx context.Context, k key) bool {
	// These are requested by name.
	if k.Kind == kindFile {
		return h.name == k.Addr
	}
	if k.Network == FromManager {
		return h.name == k.Addr && h.Kind == k.Kind
	}

	if h.Kind != k.Kind || !h.isOnNetwork(k.Network) {
		return false
	}
	if strings.HasPrefix(h.network, "tcp") || strings.HasPrefix(h.network, "udp") {
		return h.isActivatedAtHostPort(ctx, k)
	}
	return k.Addr == h.addr
}

// isActivatedAtHostPort reports whether h, a TCP or UDP socket from the service manager, is bound to the address that k
// requests.
func (h *inheritedFile) isActivatedAtHostPort(ctx context.Context, k key) bool {
	have, err := net.ResolveTCPAddr("tcp", h.addr)
	if err != nil {
		return false
	}
	host, service, err := net.SplitHostPort(k.Addr)
	if err != nil {
		return false
	}

	port, err := net.DefaultResolver.LookupPort(ctx, h.network, service)
	// Port 0 requests any free port, so it identifies no socket.
	if err != nil || port != have.Port || port == 0 {
		return false
	}

	isIPv4 := have.IP.To4() != nil
	if strings.HasSuffix(k.Network, "4") && !isIPv4 {
		return false
	}
	if strings.HasSuffix(k.Network, "6") && isIPv4 {
		return false
	}

	if host == "" {
		return have.IP.IsUnspecified()
	}
	ips, err := net.DefaultResolver.LookupIP(ctx, "ip", host)
	return err == nil && slices.ContainsFunc(ips, have.IP.Equal)
}
