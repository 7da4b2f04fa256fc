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
	switch {
	case k.Kind == kindFile, k.Network == FromManager, h.network == "":
		return h.sameSpelling(k)
	case h.Kind != k.Kind, strings.TrimRight(k.Network, "46") != h.network:
		return false
	case strings.HasPrefix(h.network, "unix"):
		return h.isAtPath(k)
	}
	have, err := netip.ParseAddrPort(h.addr)
	host, service, malformed := net.SplitHostPort(k.Addr)
	if err != nil || malformed != nil || strings.Contains(host, "%") {
		return h.sameSpelling(k)
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	port, err := net.DefaultResolver.LookupPort(ctx, h.network, service)
	if err != nil || port == 0 {
		return h.sameSpelling(k)
	}
	if port != int(have.Port()) {
		return false
	}
	ips := []net.IP{net.IPv6unspecified}
	if host != "" {
		if ips, err = net.DefaultResolver.LookupIP(ctx, "ip"+k.Network[len(h.network):], host); err != nil {
			return h.sameSpelling(k)
		}
	}
	if !h.sameSpelling(k) { // given several addresses, package net binds the first IPv4 address
		ips = ips[max(0, slices.IndexFunc(ips, func(ip net.IP) bool { return ip.To4() != nil })):][:1]
	}
	return slices.ContainsFunc(ips, func(ip net.IP) bool {
		if ip.IsUnspecified() { // for a wildcard, the network determines the address families
			return have.Addr().IsUnspecified() && h.Network == k.Network
		}
		return ip.Equal(have.Addr().AsSlice())
	})
}

// isAtPath reports whether clients that connect to the path of k reach the unix socket h.
func (h *inheritedFile) isAtPath(k key) bool {
	if isAbstract(k.Addr) {
		return h.sameSpelling(k) || k.Addr == h.addr
	}
	info, err := os.Stat(k.Addr)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false
	case err != nil: // the server may have dropped the necessary privileges
		return h.sameSpelling(k)
	case h.File != (fileID{}):
		return h.File == idOf(info)
	}
	// Older library versions do not pass the file's identity.
	bound, err := os.Stat(h.addr)
	return info.Mode()&fs.ModeSocket != 0 && (h.sameSpelling(k) || err == nil && os.SameFile(info, bound))
}

// isAbstract reports whether the address of a unix socket names no file.
func isAbstract(addr string) bool { return addr == "" || addr[0] == '@' || addr[0] == 0 }

// blocks reports whether h keeps a TCP or UDP socket of this network from binding to want.
func (h *inheritedFile) blocks(network string, want netip.AddrPort) bool {
	have, err := netip.ParseAddrPort(h.addr)
	if err != nil || strings.TrimRight(network, "46") != h.network || have.Port() != want.Port() {
		return false
	}
	a := have.Addr().Unmap()
	b := want.Addr().Unmap().WithZone("")
	if !b.IsValid() || b.IsUnspecified() {
		if b = netip.IPv6Unspecified(); strings.HasSuffix(network, "4") {
			b = netip.IPv4Unspecified()
		}
	}
	return a == b || covers(a, h.Network, b) || covers(b, network, a)
}

// covers reports whether wide is a wildcard that, bound on this network, includes addr.
func covers(wide netip.Addr, network string, addr netip.Addr) bool {
	dualStack := wide.Is6() && !strings.HasSuffix(network, "6")
	return wide.IsUnspecified() && (dualStack || wide.Is4() == addr.Is4())
}

// matchesActivated reports whether h, a socket from the service manager, has the name or address that k requests.
func (h *inheritedFile) matchesActivated(ctx context.Context, k key) bool {
	if k.Kind == kindFile || k.Network == FromManager {
		return h.name == k.Addr && (k.Kind == kindFile || h.Kind == k.Kind)
	}
	if h.Kind != k.Kind || strings.TrimRight(k.Network, "46") != h.network {
		return false
	}
	if !strings.HasPrefix(h.network, "tcp") && !strings.HasPrefix(h.network, "udp") {
		return k.Addr == h.addr
	}
	have, err := net.ResolveTCPAddr("tcp", h.addr)
	if err != nil {
		return false
	}
	host, service, err := net.SplitHostPort(k.Addr)
	if err != nil {
		return false
	}
	port, err := net.DefaultResolver.LookupPort(ctx, h.network, service)
	if err != nil || port != have.Port || port == 0 {
		return false
	}
	v4 := have.IP.To4() != nil
	if strings.HasSuffix(k.Network, "4") && !v4 || strings.HasSuffix(k.Network, "6") && v4 {
		return false
	}
	if host == "" {
		return have.IP.IsUnspecified()
	}
	ips, err := net.DefaultResolver.LookupIP(ctx, "ip", host)
	return err == nil && slices.ContainsFunc(ips, have.IP.Equal)
}
