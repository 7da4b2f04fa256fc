package journal

// Excuse notes that the previous binary has failed like the one of that version.
func (j *Journal) Excuse(version string) {}
