package tracking_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/leaderlast/leaderlast/tracking"
)

// Load, modify and swap, and start over if another writer was faster.
func ExampleFile() {
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	store, err := tracking.NewFile(filepath.Join(dir, "upgrade.json"))
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()

	ctx := context.Background()
	for {
		data, rev, err := store.Load(ctx, "run")
		if err != nil {
			log.Fatal(err)
		}
		data = append(data, "staged"...)
		rev, err = store.Swap(ctx, "run", rev, data)
		if errors.Is(err, tracking.ErrConflict) {
			continue
		}
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(string(data), "as revision", rev)
		return
	}
	// Output: staged as revision 1
}

// To watch a store, get the position first and load afterwards, so that no change is missed in between.
func ExampleStore_wait() {
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	var store tracking.Store
	file, err := tracking.NewFile(filepath.Join(dir, "upgrade.json"))
	if err != nil {
		log.Fatal(err)
	}
	defer file.Close()
	store = file

	ctx := context.Background()
	_, place, err := store.Wait(ctx, "")
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		if _, err := store.Swap(ctx, "run", "", []byte(`{"format":1}`)); err != nil {
			log.Print(err)
		}
	}()
	keys, _, err := store.Wait(ctx, place)
	fmt.Println(keys, err)
	// Output: [run] <nil>
}
