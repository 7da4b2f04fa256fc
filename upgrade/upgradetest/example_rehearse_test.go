package upgradetest_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/upgradetest"
)

// This test rehearses the next release of a server that keeps a ledger. Put it next to your main package, name it
// TestUpgrade, and run it with "go test -count=1 -v".
func ExampleRehearse() {
	_ = testUpgrade
}

func testUpgrade(t *testing.T) {
	// request is the traffic during each upgrade and the rollback.
	request := func(ctx context.Context, addr string) error {
		_, err := entries(ctx, addr, "")
		return err
	}

	// check writes an entry after each step, and verifies those of the earlier steps.
	var want string
	check := func(ctx context.Context, step upgradetest.Step) error {
		want += step.Name + ";"
		got, err := entries(ctx, step.Addr, step.Name)
		if err != nil {
			return err
		}
		if got != want {
			return fmt.Errorf("the ledger has %q, want %q", got, want)
		}
		return nil
	}

	upgradetest.Rehearse(t, upgradetest.Rehearsal{
		Revision: "v1.0.0", // the last release; the new version is the working tree
		Args:     []string{"-listen", "{addr}"},
		Request:  request,
		Check:    check,
	})
}

// entries stands for your own client. It adds an entry unless add is empty, and returns all entries.
func entries(ctx context.Context, addr, add string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, "POST", "http://"+addr+"/entries?add="+url.QueryEscape(add), nil)
	if err != nil {
		return "", err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return "", fmt.Errorf("status %s", res.Status)
	}
	text, err := io.ReadAll(res.Body)
	return string(text), err
}
