package deptest

import (
	"fmt"
	"slices"
	"strings"
)

// engine is the directory of the engine's packages.
const engine = "upgrade/internal/"

// layers are the directories of the engine, from the top down. "upgrade" stands for that package.
var layers = []string{
	"enginetest", "service", "upgrade", "requests", "run", "analysis", "member", "machine", "state", "release",
}

// layerOf returns the index in layers for a package, or -1 if it is in none.
func layerOf(pkg string) int {
	if rest, ok := strings.CutPrefix(pkg, engine); ok {
		pkg, _, _ = strings.Cut(rest, "/")
	}
	return slices.Index(layers, pkg)
}

// checkLayers returns why the layers forbid pkg to import another package of this module, or "" if they allow it. No
// row of the table can override this rule.
func checkLayers(pkg, imported string) string {
	switch from, to := layerOf(pkg), layerOf(imported); {
	case to < 0 && strings.HasPrefix(imported, engine):
		return fmt.Sprintf("it is in none of the layers %v", layers)
	case to >= 0 && to < from:
		return fmt.Sprintf("layer %s is above layer %s", layers[to], layers[from])
	}
	return ""
}
