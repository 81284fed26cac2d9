package client

import (
	"errors"
	"fmt"
)

// unmatchedError is in no error's tree, so a search for it visits the whole tree.
type unmatchedError struct{ error }

// inspectable returns an error of the application's, or a substitute if [errors.Is] or [errors.As] would panic on it.
// The usual cause is a nil pointer whose type has an Unwrap method.
func inspectable(err error) (safe error) {
	defer func() {
		cause := recover()
		if cause != nil {
			safe = fmt.Errorf("%v: unwrapping this %T panicked: %v", err, err, cause)
		}
	}()
	_ = errors.Is(err, unmatchedError{errors.ErrUnsupported})
	_, _ = errors.AsType[unmatchedError](err)
	return err
}
