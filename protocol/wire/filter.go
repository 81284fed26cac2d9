package wire

import (
	"github.com/pushd/pushd/protocol"
)

// Filter is a [protocol.Filter] in a WebSocket command.
type Filter struct {
	Types   Terms            `json:"types,omitempty"`
	Headers map[string]Terms `json:"headers,omitempty"`
}

// Parse validates the filter. It returns nil if f is nil or empty.
func (f *Filter) Parse() (*protocol.Filter, error) {
	if f == nil {
		return nil, nil
	}
	headers := make(map[string][]string, len(f.Headers))
	for name, values := range f.Headers {
		headers[name] = values
	}
	return protocol.NewFilter(f.Types, headers)
}

// Terms are alternatives in a [Filter].
type Terms []string

// UnmarshalJSON accepts a list or a single value. Numbers and booleans stand for their text, as in a publish.
func (t *Terms) UnmarshalJSON(text []byte) (err error) {
	*t, err = option{takes: orBool, list: true}.decodeValues(text)
	return err
}
