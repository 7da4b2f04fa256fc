package proctest

import (
	"flag"
	"strconv"
)

// Overlap has so many parallel tests run at the same time, unless -parallel says how
// many: for packages whose tests wait most of their time, whatever the number of
// cores. Call it in TestMain, after [flag.Parse].
func Overlap(n int) {
	asked := false
	flag.Visit(func(f *flag.Flag) { asked = asked || f.Name == "test.parallel" })
	if !asked {
		flag.Set("test.parallel", strconv.Itoa(n))
	}
}
