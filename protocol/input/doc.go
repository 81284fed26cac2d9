// Package input parses text that people type or save: files, numbers, durations,
// sizes, times, lists, origins and server URLs. Flags, environment variables, YAML,
// JSON and query strings share these parsers, so a value means the same everywhere.
//
// Parsers ignore surrounding white space and never overflow. They reject ambiguous
// values. An error gives the value, the cause and the accepted form; the caller adds
// the name of the field or file.
//
// It is also the one reader of secrets. [ParseSecret] and its variants expand variables, skip
// comments and reject placeholders, and return a [Secret], which cannot be printed.
//
// A file may be a pipe, such as a shell's <(…). Reading it again returns the same contents, unless
// another writer has opened it.
//
// The package also watches files for changes and escapes untrusted text for terminals.
// It imports only the standard library.
package input
