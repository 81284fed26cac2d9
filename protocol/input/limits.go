package input

import "fmt"

const (
	maxFileBytes   = 64 << 20 // of a file read by ReadFile
	maxHashedBytes = 64 << 10 // of a file whose contents a Watcher compares
	maxScalarBytes = 128      // of a size or a duration
	maxQuotedRunes = 80       // of a value repeated in an error

	maxSecretFileBytes = 1 << 20
	minHS256Bytes      = 16
	maxWarnings        = 64 // about one file
)

// invalid returns an error that starts with the quoted, truncated value.
func invalid(value, format string, args ...any) error {
	return fmt.Errorf("%.*q %s", maxQuotedRunes, value, fmt.Sprintf(format, args...))
}
