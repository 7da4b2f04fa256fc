package web

import (
	"strings"
	"testing"
)

func TestSettings(t *testing.T) {
	secure := func(text string) error { return CheckURL(text, "https") }
	at := func(listen string) func(string) error {
		return func(address string) error { return CheckPort(address, listen) }
	}
	for _, c := range []struct {
		check      func(string) error
		text, want string // "" is fine
	}{
		{CheckAddress, "127.0.0.1:9111", ""},
		{CheckAddress, "[::1]:9111", ""},
		{CheckAddress, ":9111", ""},
		{CheckAddress, "m1:http", ""},
		{CheckAddress, "9111", "write 127.0.0.1:9111, or :9111"},
		{CheckAddress, "https://127.0.0.1:9111", "write 127.0.0.1:9111"},
		{CheckAddress, "127.0.0.1", "is not host:port"},
		{CheckAddress, "", "is not host:port"},
		{CheckAddress, "127.0.0.1:99999", "go up to 65535"},
		{CheckAddress, "\ufeff127.0.0.1:9111", `"\ufeff127.0.0.1:9111" is not host:port`},
		{secure, "https://m1\u00a0:1", `"https://m1\u00a0:1" is no URL`},
		{secure, "https://m1:1", ""},
		{secure, "https://m1", ""},
		{secure, "m1:1", "write https://m1:1"},
		{secure, "http://m1:1", "write https://m1:1"},
		{secure, "https://", "is no URL"},
		{at("127.0.0.1:1"), "127.0.0.1:1", ""},
		{at("127.0.0.1:1"), "127.0.0.1:2", "another port"},
		{at("127.0.0.1:0"), "127.0.0.1:2", ""},
		{at("0.0.0.0:1"), "10.0.0.1:2", ""}, // a gateway
	} {
		err := c.check(c.text)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: want %q, have %v", c.text, c.want, err)
		}
	}
}
