package command

// versionNumbered is added to version 1 or 2 of a publish whose proposals may begin numbered batches. It otherwise
// has the layout of versions 9 and 10.
const versionNumbered = 10
