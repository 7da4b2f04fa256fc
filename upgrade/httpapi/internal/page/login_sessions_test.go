package page

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestSharesExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Shares
		s.Put("closed", "admin", []byte("a"))
		s.Put("open", "admin", []byte("b"))
		time.Sleep(ShareLifetime - time.Second)
		s.Put("open", "admin", []byte("b"))
		if s.Get("closed") == nil {
			t.Error("a share has gone early")
		}
		time.Sleep(time.Second)
		if s.Get("closed") != nil || string(s.Get("open")) != "b" {
			t.Errorf("the closed page has %q, the open one %q", s.Get("closed"), s.Get("open"))
		}
	})
}

// One caller cannot push out the shares of others, and all together cannot fill the memory.
func TestSharesAreBounded(t *testing.T) {
	var s Shares
	s.Put("operator", "admin", []byte("a"))
	for i := range 2 * maxShares {
		s.Put(strconv.Itoa(i), "viewer", []byte("v"))
	}
	if s.Get("operator") == nil || s.Get(strconv.Itoa(2*maxShares-1)) == nil || len(s.all) != 1+maxPerSubject {
		t.Errorf("%d shares, that of the operator is %q", len(s.all), s.Get("operator"))
	}
	for i := range 2 * maxShares {
		s.Put(strconv.Itoa(i), strconv.Itoa(i), []byte("v"))
	}
	if len(s.all) != maxShares {
		t.Errorf("%d shares", len(s.all))
	}
}
