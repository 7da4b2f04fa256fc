// Command verify checks each archive that its arguments name, as a server does, and prints one line for it. The line
// of an accepted archive has the digest of the archive after signing it with the secret key in the variable KEY.
package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"os"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
)

func main() {
	key, err := archive.ParsePrivateKey(os.Getenv("KEY"), "")
	if err != nil {
		log.Fatal(err)
	}

	for _, path := range os.Args[1:] {
		signed, err := verifyAndSign(path, key)
		if err != nil {
			fmt.Println("refused:", err)
		} else {
			fmt.Println(signed)
		}
	}
}

func verifyAndSign(path string, key archive.PrivateKey) (archive.Digest, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		log.Fatal(err)
	}
	store := &archivetest.Memory{}
	digest, err := store.Put(context.Background(), "", bytes.NewReader(content))
	if err != nil {
		log.Fatal(err)
	}

	_, err = archive.Check(context.Background(), store, digest, archive.Policy{
		Product:       "server",
		Program:       "server",
		Platforms:     []archive.Platform{{OS: "linux", Arch: "amd64"}},
		AllowUnsigned: true,
	})
	if err != nil {
		return "", err
	}

	var signed bytes.Buffer
	err = archive.Sign(&signed, bytes.NewReader(content), int64(len(content)), key, "")
	return archive.DigestOf(signed.Bytes()), err
}
