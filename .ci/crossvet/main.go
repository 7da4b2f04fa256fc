// Command crossvet type-checks and vets packages from source, with their tests:
//
//	GOOS=windows crossvet ./...
//
// For another platform, go vet first compiles the standard library and every dependency,
// which takes ten times as long.
package main

import (
	"golang.org/x/tools/go/analysis/multichecker"
	"golang.org/x/tools/go/analysis/suite/vet"
)

func main() { multichecker.Main(vet.Suite...) }
