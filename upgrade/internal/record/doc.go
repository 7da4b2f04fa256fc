// Package record reads and writes the record that all members share.
package record
