//go:build race

package decide

const modelRace = true
