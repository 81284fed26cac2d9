package attemptlog

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"

	"github.com/pushd/pushd/protocol"
)

const (
	magic      = "PUSHDATT"
	version    = 1
	headerSize = len(magic) + 8

	marker    = "\xff\xfeAT" // begins a record; it is not UTF-8, so no text can imitate one
	frameSize = len(marker) + 8
)

// The kinds of records.
const (
	kindAttempts = 1 // a webhook's totals, and its next attempts
	kindLoss     = 2 // attempts before a time may be missing
	kindClosed   = 3 // ends a file that lacks nothing
)

var (
	errNewer   = errors.New("the file was written by a newer release")
	errDamaged = errors.New("the file is damaged")
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// record is the unit of the file.
type record struct {
	kind uint64
	lost int64 // see Log.lost

	key      Key
	totals   protocol.WebhookStats
	url      string
	attempts []byte // encoded, oldest first
}

func appendHeader(dst []byte, version uint32) []byte {
	start := len(dst)
	dst = binary.LittleEndian.AppendUint32(append(dst, magic...), version)
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

// checkHeader returns nil, errNewer or errDamaged.
func checkHeader(header []byte) error {
	if len(header) < headerSize {
		return errDamaged
	}
	switch found := binary.LittleEndian.Uint32(header[len(magic):]); {
	case found == 0 || string(header[:headerSize]) != string(appendHeader(nil, found)):
		return errDamaged
	case found > version:
		return fmt.Errorf("%w: it has format %d, and this one knows format %d", errNewer, found, version)
	}
	return nil
}

// dropRecord returns a record without attempts, which has a webhook's drop time in place of the URL.
func dropRecord(key Key, totals protocol.WebhookStats, dropped int64) record {
	return record{kind: kindAttempts, key: key, totals: totals, url: strconv.FormatInt(dropped, 10)}
}

// dropTime returns the time of a [dropRecord], and false for any other record.
func (r *record) dropTime() (dropped int64, ok bool) {
	if len(r.attempts) > 0 {
		return 0, false
	}
	dropped, err := strconv.ParseInt(r.url, 10, 64)
	return dropped, err == nil
}

// size returns an upper bound of the record's length in the file.
func (r *record) size() int64 { return int64(recordOverhead + len(r.url) + len(r.attempts)) }

func sizeOf(records []record) (size int64) {
	for i := range records {
		size += records[i].size()
	}
	return size
}

func appendRecord(dst []byte, r *record) []byte {
	start := len(dst)
	dst = append(append(dst, marker...), make([]byte, frameSize-len(marker))...)
	dst = binary.AppendUvarint(dst, r.kind)
	switch r.kind {
	case kindLoss:
		dst = binary.AppendVarint(dst, r.lost)
	case kindAttempts:
		dst = binary.AppendVarint(appendText(dst, r.key.ID), r.key.Created)
		for _, n := range [...]uint64{r.totals.Attempts, r.totals.Delivered, r.totals.Failed, r.totals.Dead} {
			dst = binary.AppendUvarint(dst, n)
		}
		dst = append(appendText(dst, r.url), r.attempts...)
	}
	frame := dst[start+len(marker):]
	binary.LittleEndian.PutUint32(frame[4:], uint32(len(dst)-start-frameSize))
	binary.LittleEndian.PutUint32(frame, crc32.Checksum(frame[4:], castagnoli))
	return dst
}

// parsePayload decodes a record, whose attempts point into the payload.
func parsePayload(payload []byte) (r record, ok bool) {
	d := decoder{rest: payload}
	switch r.kind = d.uint(); r.kind {
	case kindClosed:
	case kindLoss:
		r.lost = d.int()
	case kindAttempts:
		r.key = Key{ID: string(d.text()), Created: d.int()}
		r.totals = protocol.WebhookStats{Attempts: d.uint(), Delivered: d.uint(), Failed: d.uint(), Dead: d.uint()}
		r.url = string(d.text())
		for r.attempts = d.rest; len(d.rest) > 0; {
			if _, d.rest, ok = cutEntry(d.rest); !ok {
				return r, false
			}
		}
	default:
		return r, false
	}
	return r, d.done()
}

// readRecords passes each intact record of size bytes to visit, which must copy the attempts that it keeps. It reports
// whether there was nothing else.
func readRecords(from io.Reader, size int64, visit func(*record)) (intact bool) {
	in := bufio.NewReaderSize(io.LimitReader(from, size), int(min(size, int64(frameSize+maxPayload))))
	for intact = true; size > 0; {
		r, n, ok := peekRecord(in)
		if ok {
			visit(&r)
		} else {
			intact, n = false, 1
		}
		if _, err := in.Discard(n); err != nil {
			return false
		}
		size -= int64(n)
	}
	return intact
}

// peekRecord decodes the record at the reader's position, and returns its length.
func peekRecord(in *bufio.Reader) (r record, size int, ok bool) {
	b, err := in.Peek(frameSize)
	if err != nil || string(b[:len(marker)]) != marker {
		return r, 0, false
	}
	sum, length := binary.LittleEndian.Uint32(b[len(marker):]), binary.LittleEndian.Uint32(b[len(marker)+4:])
	if length > maxPayload {
		return r, 0, false
	}
	if b, err = in.Peek(frameSize + int(length)); err != nil || crc32.Checksum(b[len(marker)+4:], castagnoli) != sum {
		return r, 0, false
	}
	r, ok = parsePayload(b[frameSize:])
	return r, len(b), ok
}
