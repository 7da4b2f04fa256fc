// Package statusof describes a [decide.View] for operators, one section of the status at a time: the run, each member,
// the fleet, canary analysis and the commands that apply. It is pure, and no step of a run depends on it.
//
// It reports facts. Package situation derives their meaning, and package forecast the waves and the time that are left.
package statusof
