// Package humanize formats sizes, counts, lists and durations for people, and parses durations such as "3d". It imports
// no other package of this module.
package humanize

import (
	"fmt"
	"strings"
)

// units are the decimal (SI) byte units.
var units = [...]string{"B", "kB", "MB", "GB", "TB", "PB", "EB"}

// Bytes formats a size, such as "999 B" or "41.2 MB".
func Bytes(n int64) string {
	i := unitOf(n)
	return scaled(n, i) + " " + units[i]
}

// BytesOf formats two sizes in the unit of whole, such as "12.4 of 41.2 MB".
func BytesOf(part, whole int64) string {
	return scaled(part, unitOf(whole)) + " of " + Bytes(whole)
}

// unitOf returns the index of the largest unit in which n, rounded, is not below 1.
func unitOf(n int64) int {
	i := 0
	for v := float64(n); v >= 999.95 && i < len(units)-1; v /= 1000 {
		i++
	}
	return i
}

// scaled formats n bytes as a number in units[unit], without the unit's name.
func scaled(n int64, unit int) string {
	if unit == 0 {
		return fmt.Sprint(n)
	}
	v := float64(n)
	for range unit {
		v /= 1000
	}
	return fmt.Sprintf("%.1f", v)
}

// Count formats n with the singular or plural noun, such as "1 voter" or "2 voters".
func Count(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// List joins names with commas. Beyond the first most names, it only appends "and N more".
func List(names []string, most int) string {
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
}
