package cli

import (
	"fmt"
	"io"
	"sync/atomic"
)

// output is standard output. It remembers the first failed write, so that a command whose output was lost fails even
// if the code that printed it, such as the library's help, ignores errors.
type output struct {
	to      io.Writer
	failure atomic.Pointer[error]
}

func (o *output) Write(p []byte) (int, error) {
	n, err := o.to.Write(p)
	if err != nil && len(p) > 0 {
		o.failure.CompareAndSwap(nil, new(fmt.Errorf("write standard output: %w", err)))
	}
	return n, err
}

// lost returns the error of the first failed write, or nil.
func (o *output) lost() error {
	if failure := o.failure.Load(); failure != nil {
		return *failure
	}
	return nil
}

// destination returns the terminal, file or other writer behind a command's output.
func destination(w io.Writer) io.Writer {
	if o, ok := w.(*output); ok {
		return o.to
	}
	return w
}

// asTerminal returns the terminal that w writes to, if it does.
func asTerminal(w io.Writer) (t *terminal, ok bool) {
	t, ok = destination(w).(*terminal)
	return t, ok
}
