package pusher

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/protocol"
)

const (
	topicPrefix  = api.PusherTopicPrefix
	recordPrefix = "$pusher."
	userPrefix   = "#server-to-user-"

	// The segment after the app's ID in a topic that webhooks read.
	channelRecords = "channels" // occupancy and members
	eventRecords   = "events"   // client events and cache misses

	// maxTopicBytes leaves room for the longest name that recordOf derives from a topic.
	maxTopicBytes = protocol.MaxTopicBytes - len("$"+channelRecords+".")

	headerEvent  = "pusher-event"       // the name of a recorded client event
	headerSocket = "pusher-socket"      // the connection that must not receive the event
	headerUser   = api.PusherUserHeader // the member that sent a client event
)

func isPresence(channel string) bool { return strings.HasPrefix(channel, "presence-") }
func isUser(channel string) bool     { return strings.HasPrefix(channel, userPrefix) }

func isEncrypted(channel string) bool { return strings.HasPrefix(channel, "private-encrypted-") }

func isSigned(channel string) bool {
	return isPresence(channel) || strings.HasPrefix(channel, "private-")
}

func isCache(channel string) bool {
	kind, _, found := strings.Cut(channel, "cache-")
	return found && (kind == "" || kind == "private-" || kind == "private-encrypted-" || kind == "presence-")
}

// isReserved reports whether clients would take an event for a message of the protocol.
func isReserved(event string) bool {
	return strings.HasPrefix(event, "pusher:") || strings.HasPrefix(event, "pusher_internal:")
}

func isAlphanumericOr(r rune, others string) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune(others, r)
}

func checkChannel(channel string) error {
	switch {
	case channel == "":
		return protocol.BadTopic.Errorf("the channel name is missing")
	case channel == userPrefix:
		return protocol.BadTopic.Errorf("the user ID is missing")
	case isUser(channel): // a user ID is any text
		return nil
	case len(channel) > maxChannelBytes:
		return protocol.BadTopic.Errorf("channel %s has %d bytes, at most %d are allowed", protocol.Quote(channel), len(channel), maxChannelBytes)
	}
	for _, r := range channel {
		if !isAlphanumericOr(r, "_-=@,.;") {
			return protocol.BadTopic.Errorf("channel %s: character %q is not allowed; use A-Z a-z 0-9 _ - = @ , . ;", protocol.Quote(channel), r)
		}
	}
	return nil
}

// topicOf validates a channel name and returns its topic, which is never a pattern.
func topicOf(app, channel string) (string, error) {
	if err := checkChannel(channel); err != nil {
		return "", err
	}
	topic := append(make([]byte, 0, protocol.MaxTopicBytes), topicPrefix+app+"."...)
	for i := range len(channel) {
		c := channel[i]
		separates := c == '.' && i > 0 && i < len(channel)-1 && channel[i+1] != '.'
		if separates || isAlphanumericOr(rune(c), "_-:@=") {
			topic = append(topic, c)
		} else {
			topic = fmt.Appendf(topic, "~%02X", c)
		}
		if len(topic) > maxTopicBytes {
			return "", errTooLong(app, channel)
		}
	}
	return string(topic), nil
}

func errTooLong(app, channel string) error {
	if id, ok := strings.CutPrefix(channel, userPrefix); ok {
		room := maxTopicBytes - len(topicPrefix+app+".~23"+userPrefix[1:])
		return protocol.BadTopic.Errorf("user ID %s is too long: at most %d bytes are allowed, and each byte outside A-Z a-z 0-9 _ - : @ = . counts as 3", protocol.Quote(id), room)
	}
	return protocol.BadTopic.Errorf("channel %s is too long: its topic exceeds %d bytes, of which each escaped byte takes 3", protocol.Quote(channel), maxTopicBytes)
}

// splitTopic is the inverse of topicOf.
func splitTopic(topic string) (app, channel string) {
	app, escaped, _ := strings.Cut(strings.TrimPrefix(topic, topicPrefix), ".")
	if !strings.Contains(escaped, "~") {
		return app, escaped
	}
	name := make([]byte, 0, len(escaped))
	for i := 0; i < len(escaped); i++ {
		c := escaped[i]
		if c == '~' && i+2 < len(escaped) {
			if code, err := strconv.ParseUint(escaped[i+1:i+3], 16, 8); err == nil {
				c, i = byte(code), i+2
			}
		}
		name = append(name, c)
	}
	return app, string(name)
}

func channelOf(topic string) string {
	_, channel := splitTopic(topic)
	return channel
}

// selectorsOf returns the selectors for a result of topicOf.
func selectorsOf(topic string) []protocol.Selector {
	selector, _ := protocol.ParseSelector(topic) // the topic is valid
	return []protocol.Selector{selector}
}

// recordOf returns the system topic with one kind of a channel's webhook events.
func recordOf(topic, kind string) string {
	app, escaped, _ := strings.Cut(strings.TrimPrefix(topic, topicPrefix), ".")
	return recordPrefix + app + "." + kind + "." + escaped
}

// splitRecord is the inverse of recordOf. Both results are empty for other topics.
func splitRecord(record string) (topic, kind string) {
	rest, ok := strings.CutPrefix(record, recordPrefix)
	if !ok {
		return "", ""
	}
	app, rest, _ := strings.Cut(rest, ".")
	kind, escaped, _ := strings.Cut(rest, ".")
	return topicPrefix + app + "." + escaped, kind
}

func formatSocketID(id uint64) string { return fmt.Sprintf("%d.%d", id>>32, uint32(id)) }

// parseSocketID returns 0 for a text that is not the ID of any connection.
func parseSocketID(text string) uint64 {
	left, right, ok := strings.Cut(text, ".")
	if !ok {
		return 0
	}
	high, errHigh := strconv.ParseUint(left, 10, 32)
	low, errLow := strconv.ParseUint(right, 10, 32)
	if errHigh != nil || errLow != nil {
		return 0
	}
	return high<<32 | low
}

// checkSocketID also accepts the IDs of other servers, which clients have during a migration.
func checkSocketID(text string) error {
	left, right, _ := strings.Cut(text, ".")
	if left == "" || right == "" || len(text) > maxSocketIDBytes || strings.Trim(left+right, "0123456789") != "" {
		return protocol.BadRequest.Errorf("socket_id %s must have the form 1234.5678", protocol.Quote(text))
	}
	return nil
}

func headerOf(e *protocol.Event, name string) string {
	for _, h := range e.Headers {
		if strings.EqualFold(h.Name, name) {
			return h.Value
		}
	}
	return ""
}
