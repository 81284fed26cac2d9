package command

// versionExtended is added to the version of an entry with extended events (see [wire.IsExtended]). The layout is the
// same. A replica that cannot read such events then stops, instead of skipping the entry as malformed.
const versionExtended = 2
