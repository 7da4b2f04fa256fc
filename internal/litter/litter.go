// Package litter recognizes the metadata files that desktop environments and archivers create, such as .DS_Store.
package litter

import (
	"slices"
	"strings"
)

// Desktop reports whether name is the base name of a file or directory that a desktop environment creates
// automatically, such as a thumbnail cache, folder settings or a macOS AppleDouble file.
func Desktop(name string) bool {
	return slices.Contains([]string{".ds_store", "__macosx", "thumbs.db", "ehthumbs.db", "desktop.ini",
		".directory", "icon\r",
		".spotlight-v100", ".trashes", ".fseventsd", ".appledouble"}, strings.ToLower(name)) ||
		strings.HasPrefix(name, "._") || strings.HasPrefix(name, ".Trash-")
}

// Archived reports whether the archive entry with the path name is a by-product of packing: desktop metadata (see
// [Desktop]) or the manifest that jar adds.
func Archived(name string) bool {
	return name == "META-INF/MANIFEST.MF" || slices.ContainsFunc(strings.Split(name, "/"), Desktop)
}
