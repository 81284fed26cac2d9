package api

import (
	"net/http"

	"github.com/pushd/pushd/protocol"
)

// split handles POST /v1/cluster/split.
func (a clusterAPI) split(w http.ResponseWriter, r *http.Request) error {
	body, err := readBody(w, r, maxChangeBody)
	if err != nil {
		return err
	}
	var q protocol.SplitRequest
	if err := decodeStrict(body, &q, "the body", `{"partitions":6}`); err != nil {
		return err
	}
	result, err := a.Split(r.Context(), q)
	if err != nil {
		return err
	}
	if result.Splitting {
		return WriteJSON(w, http.StatusAccepted, result)
	}
	return WriteJSON(w, http.StatusOK, result)
}
