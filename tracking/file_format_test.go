package tracking

import (
	"errors"
	"fmt"
	"testing"
)

func FuzzDecodeDocument(f *testing.F) {
	d := document{Counter: 3, Keys: map[string]entry{"run": {2, []byte("text")}, "plan": {1, []byte{}}, "member/m": {3, []byte("\xff")}}}
	seed, err := d.encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed, false)
	f.Add([]byte(`{"counter":1,"keys":{"run":{"rev":1,"data":"AA=="}}}`), true)
	f.Fuzz(func(t *testing.T, data []byte, signed bool) {
		if signed { // or hardly anything would pass the checksum
			data = fmt.Appendf(nil, `{"format":1,"sum":%q,"store":%s}`, sum(data), data)
		}
		d, err := decodeDocument(data)
		if err != nil {
			if !errors.Is(err, ErrFormat) && !errors.Is(err, ErrDamaged) {
				t.Errorf("an error without a name: %v", err)
			}
			return
		}
		data, err = d.encode()
		if err != nil {
			t.Fatal(err)
		}
		if again, err := decodeDocument(data); err != nil || !again.equal(d) {
			t.Errorf("%v: %+v, %+v", err, d, again)
		}
	})
}
