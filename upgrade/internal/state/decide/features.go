package decide

import (
	"slices"

	"github.com/leaderlast/leaderlast/internal/features"
	"github.com/leaderlast/leaderlast/tracking"
)

// Supports reports whether the process that wrote the last report of member has the feature, which is a name from
// package features. A list left by an earlier process does not count, because the member may have been rolled back to
// a binary that preserves the list as an unknown field.
func (v *View) Supports(member, feature string) bool { return supports(v.Reports[member], feature) }

// supports reports whether the process that wrote r has the feature.
func supports(r tracking.Report, feature string) bool {
	return r.FeaturesOf != "" && r.FeaturesOf == r.Boot && slices.Contains(r.Features, feature)
}

// Library returns the library version of member, or "" if it is unknown. Unless the member has just been asked, it is
// that of the process that wrote its last report.
func (v *View) Library(member string) string {
	if member == v.Self {
		return features.LibraryVersion
	}
	if library, answered := v.Libraries[member]; answered {
		return library
	}

	report := v.Reports[member]
	switch {
	case report.Boot == "":
		return ""
	case report.FeaturesOf != report.Boot: // the process has listed no features, and any list is that of another
		return features.BeforeFeatures
	}
	return features.LibraryOf(report.Features)
}
