package query

import (
	"net/url"
	"strings"

	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/wire"
)

// parseFilter parses the parameters type and header.NAME. It returns nil if there are none.
func parseFilter(values url.Values) (*protocol.Filter, error) {
	var headers map[string][]string
	for param, list := range values {
		if name, ok := strings.CutPrefix(param, wire.HeaderOption); ok {
			if headers == nil {
				headers = map[string][]string{}
			}
			headers[name] = list
		}
	}
	return protocol.NewFilter(values["type"], headers)
}
