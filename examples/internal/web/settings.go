package web

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// UsageError wraps err so that the process exits with the status for a usage error, after which a supervisor need not
// retry. It returns nil if err is nil.
func UsageError(err error) error {
	if err == nil {
		return nil
	}
	return &upgradecmd.ExitError{Code: upgradecmd.CodeUsage, Err: err}
}

// CheckAddress returns an error with a suggested correction if address is not a valid host:port.
func CheckAddress(address string) error {
	if !plaintext.IsWord(address) {
		return fmt.Errorf("%+q is not host:port: write it as 127.0.0.1:9111", address)
	}
	if u, err := url.Parse(address); err == nil && u.Scheme != "" && u.Host != "" {
		return fmt.Errorf("%q is a URL: write %s", address, u.Host)
	}
	if _, port, err := net.SplitHostPort(address); err == nil && port != "" {
		if n, err := strconv.Atoi(port); err == nil && (n < 0 || n > 65535) {
			return fmt.Errorf("%q has no port that there is: they go up to 65535", address)
		}
		return nil
	}
	if host := strings.Trim(address, "0123456789"); host == "" && address != "" {
		return fmt.Errorf("%q is a port alone: write 127.0.0.1:%[2]s, or :%[2]s for all addresses of this machine",
			address, address)
	}
	return fmt.Errorf("%q is not host:port: write it as 127.0.0.1:9111", address)
}

// CheckURL returns an error with a suggested correction if text is not a server URL with the given scheme.
func CheckURL(text, scheme string) error {
	host := strings.TrimPrefix(strings.TrimPrefix(text, "http://"), "https://")
	if u, err := url.Parse(scheme + "://" + host); err != nil || u.Host == "" || u.RawQuery != "" ||
		u.Fragment != "" || !plaintext.IsWord(text) {
		return fmt.Errorf("%+q is no URL: write it as %s://127.0.0.1:9111", text, scheme)
	}
	if !strings.HasPrefix(text, scheme+"://") {
		return fmt.Errorf("%q does not begin with %s://: write %[2]s://%[3]s", text, scheme, host)
	}
	return nil
}

// CheckPort returns an error if the advertised address has the same host as the listen address, but a different port.
func CheckPort(address, listen string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil
	}
	listenHost, listenPort, err := net.SplitHostPort(listen)
	if err != nil {
		return nil
	}

	if host != listenHost {
		return nil // a different host may be a gateway that maps ports
	}
	if port == listenPort || listenPort == "0" {
		return nil
	}
	return fmt.Errorf("%s is another port than the one that is listened on, %s", address, listen)
}

// CheckRestart returns an error unless method, the value of --restart, is one of supported.
func CheckRestart(method string, supported []string) error {
	if !slices.Contains(supported, method) {
		return fmt.Errorf("--restart %q: say %s", method, strings.Join(supported, ", "))
	}
	return nil
}
