// Package datafiles keeps copies of the data of a server, and puts them back. Package
// datacopy is what hosts see of it; the engine and the command put-back use it directly.
//
// All that it knows is on the disk, in these names beside the data:
//
//	NAME.copy.VERSION        the data as VERSION left them for another program
//	NAME.saved.VERSION.TIME  such a copy under a name that programs of an earlier version leave alone
//	NAME.aside.TIME          data that a copy has replaced; only a commit removes them
//	.NAME.copies.json        what became of the data, and a move that is under way
//	.NAME.copies.json.spare  room for that during a trial
//
// DESIGN.md has the rules.
package datafiles
