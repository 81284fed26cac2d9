package client

import "github.com/pushd/pushd/protocol/wire"

// BatchError is the failure of an event in a batch, under [Options].BatchErrors. It wraps that event's error.
type BatchError struct {
	// Results are those of the failed event and of the later ones in its request, some of which may have been stored.
	Results []wire.PublishResult
	cause   error
}

func (e *BatchError) Error() string { return e.cause.Error() }

func (e *BatchError) Unwrap() error { return e.cause }

// batchError returns the error of a request's results from its first failure on.
func (c *Client) batchError(results []wire.PublishResult) error {
	cause := results[0].Error.Err()
	if !c.options.BatchErrors {
		return cause
	}
	return &BatchError{Results: results, cause: cause}
}
