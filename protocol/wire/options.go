package wire

import (
	"cmp"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/pushd/pushd/protocol"
)

// HeaderOption is the prefix of the options that stand for an event's headers.
const HeaderOption = "header."

// maxOptionBytes exceeds every spelling of an option.
const maxOptionBytes = 24

// An option is something that a client can say about a read or a publish.
type option struct {
	name     string    // in the results of [ReadOptions] and [PublishOptions]
	takes    valueKind // in JSON; in a URL every value is text
	list     bool      // it may have several values
	onlyList bool      // in JSON, a single value is an error
	orFalse  bool      // in JSON, false means absent, as null does
	refusal  string    // if set, the option is known but not supported
	harmless []string  // values, in lower case, with which an unsupported option asks for what pushd does anyway
}

// An optionTable has options by their folded spellings (see find). URLs, WebSocket commands
// and batches all look up names here, so a new option or spelling needs only a row.
type optionTable map[string]option

func newOptionTable(bySpellings map[string]option) optionTable {
	t := optionTable{}
	for spellings, o := range bySpellings {
		for spelling := range strings.FieldsSeq(spellings) {
			t[spelling] = o
		}
	}
	return t
}

var readOptions = newOptionTable(map[string]option{
	"topic":                           {name: "topic", list: true},
	"topics":                          {name: "topic", list: true, onlyList: true},
	"type types eventtype eventtypes": {name: "type", takes: orBool, list: true},
	"header headers":                  {name: HeaderOption, takes: orBool, list: true},
	"filter filters":                  {name: "filter", refusal: "filter with type and header.NAME, or in JSON with types and headers"},
	"after":                           {name: "after", takes: orNumber},
	"cursor":                          {name: "cursor", takes: orNumber},
	"lasteventid":                     {name: "last_event_id", takes: orNumber},
	"before":                          {name: "before", takes: orNumber},
	"epoch":                           {name: "epoch", takes: orNumber},
	"limit":                           {name: "limit", takes: orNumber},
	"wait":                            {name: "wait", takes: orNumber},
	"ongap":                           {name: "on_gap"},
	"deletions":                       {name: "deletions", takes: orBool},
	"envelope":                        {name: "envelope", takes: orBool},
	"presence":                        {name: "presence", takes: orBool},
	"watch":                           {name: "watch", takes: orBool},
	"member":                          {name: "member", takes: orNumber},
	"info":                            {name: "info", takes: anyJSON},
	"status":                          {name: "status", takes: anyJSON},
	"statusagems":                     {name: "status_age_ms", takes: orNumber},

	// Other products have these. Ignoring one would select other events, or deliver them early or to several workers.
	// Any other name may be a gateway's or the application's own, and must stay unrelated.
	"since sinceid offset from fromoffset start startat starttime position rewind last lastid": lacking("start with after, which takes a cursor, earliest, latest, -N or a time such as @10m", ""),

	"until to endtime":             lacking(readBackward, ""),
	"order orderby sort direction": lacking(readBackward, "", "asc", "ascending", "forward", "forwards"),
	"reverse":                      lacking(readBackward, "0", "false"),
	"group groupid consumer consumergroup queue lease": lacking(useConsumer, ""),
	"durable":        lacking(useConsumer, "0", "false"),
	"delay schedule": lacking("subscribers receive events at once and in order; remove it, and give the delay to each publish", noDelay...),
	"prefix pattern": lacking("put a pattern such as orders.** into topic", ""),
})

var publishOptions = newOptionTable(map[string]option{
	"topic topics":                       {name: "topic"},
	"id eventid idempotencykey":          {name: "id", takes: orNumber},
	"type types eventtype":               {name: "type", takes: orNumber},
	"contenttype datacontenttype":        {name: "content_type"},
	"header headers":                     {name: HeaderOption, takes: orBool, list: true},
	"traceparent":                        {name: "traceparent", takes: orBool, list: true},
	"tracestate":                         {name: "tracestate", takes: orBool, list: true},
	"ack":                                {name: "ack"},
	"ifmatch":                            {name: "if_match", takes: orNumber},
	"delay":                              {name: "delay", takes: orNumber, orFalse: true},
	"publishat":                          {name: "publish_at", takes: orNumber, orFalse: true},
	"schedulekey":                        {name: "schedule_key", takes: orNumber, orFalse: true},
	"data":                               {name: "data", takes: anyJSON},
	"database64":                         {name: "data_base64", takes: anyJSON},
	"producer producerepoch producerseq": {name: "producer", refusal: "send a producer in the Pushd-Producer headers of POST /v1/topics/{topic}/events"},

	// Other products have these. Ignoring one would deliver the event early, twice or to the wrong readers. Any other
	// name must stay unrelated, so that a database row or a received event can be published as it is.
	"delayms delayseconds delayuntil defer countdown eta notbefore schedule scheduled scheduleat scheduledat scheduledfor scheduletime cron repeat " +
		"availableat deliverat deliverafter executeat processat processin runat runafter sendat startat startafter visibleat": lacking("schedule an event, once, with delay (such as 10m) or publish_at", noDelay...),
	"dedupid dedupeid dedupkey dedupekey deduplicationid deduplicationkey messagededuplicationid msgid": lacking("deduplicate with id", ""),

	"ephemeral skiphistory": lacking(useAckNone, "0", "false"),
	"persist persistent":    lacking(useAckNone, "1", "true"),
	"private":               lacking(usePrivateTopic, "0", "false"),
	"exclude socketid":      lacking(usePrivateTopic, "", "[]"),
	"dryrun":                lacking("a publish has no dry run; remove it", "0", "false"),
})

// Advice that several options share.
const (
	readBackward    = "events arrive oldest first; read backward with before, which takes an offset or latest"
	useConsumer     = "every subscriber receives every event; to share events among workers, create a consumer and use POST /v1/consumers/{name}/pull"
	useAckNone      = "events are stored, unless ack is none"
	usePrivateTopic = "every subscriber of the topic receives the event; remove it, and use a topic that only the recipients may read"
)

var noDelay = []string{"", "0", "0s", "0ms", "false"}

// lacking returns an option that pushd does not have. advice says what to do instead. The empty value of a flag is not
// harmless, because ?private turns it on.
func lacking(advice string, harmless ...string) option {
	return option{name: "lacking", refusal: advice, harmless: harmless}
}

// isHarmless reports whether the option is unsupported, but can be ignored with these values.
func (o option) isHarmless(values ...string) bool {
	for _, value := range values {
		if len(value) > maxOptionBytes || !slices.Contains(o.harmless, strings.ToLower(value)) {
			return false
		}
	}
	return len(values) > 0
}

// ReadOption returns a name for the option that [ReadOptions] honors or refuses in a parameter, or "" if the
// parameter is unrelated. The name of an option that is honored is its canonical one.
func ReadOption(param string) string {
	o, _ := readOptions.find(param)
	return o.name
}

// PublishOption is [ReadOption] for [PublishOptions].
func PublishOption(param string) string {
	o, _ := publishOptions.find(param)
	return o.name
}

// ReadOptions gives the parameters of a read their canonical names: type for types[0], and
// header.region for headers[region]. Unrelated parameters are unchanged. A parameter that names
// an option in a form that has no meaning is an error. The result may be params itself.
func ReadOptions(params url.Values) (url.Values, error) { return readOptions.normalize(params) }

// PublishOptions is [ReadOptions] for a publish. Each option of the result has one value.
func PublishOptions(params url.Values) (url.Values, error) {
	options, err := publishOptions.normalize(params)
	if err != nil {
		return nil, err
	}
	return options, singleValues(options)
}

// singleValues joins the values of a publish's headers, as HTTP does. Those of another option must agree.
func singleValues(options url.Values) error {
	for name, values := range options {
		if len(values) < 2 {
			continue
		}
		switch o, _ := publishOptions.find(name); {
		case o.name == HeaderOption:
			options[name] = []string{strings.Join(values, ", ")}
		case o.list:
			options[name] = []string{strings.Join(values, ",")}
		case o.name != "":
			given := slices.Compact(slices.DeleteFunc(slices.Clone(values), func(v string) bool { return v == "" }))
			if len(given) > 1 {
				return protocol.BadRequest.Errorf("%s is given as both %s and %s; send only one of them", name, protocol.Quote(given[0]), protocol.Quote(given[1]))
			}
			options[name] = append(given, "")[:1]
		}
	}
	return nil
}

// normalize does not allocate if all names are canonical already.
func (t optionTable) normalize(params url.Values) (url.Values, error) {
	for param := range params {
		if name, err := t.canonical(param); name != param || err != nil {
			return t.rename(params)
		}
	}
	return params, nil
}

func (t optionTable) rename(params url.Values) (url.Values, error) {
	options := make(url.Values, len(params))
	for _, param := range slices.SortedFunc(maps.Keys(params), compareNames) {
		if o, _ := t.find(param); o.isHarmless(params[param]...) {
			continue
		}
		name, err := t.canonical(param)
		if err != nil {
			return nil, err
		}
		options[name] = append(options[name], params[param]...)
	}
	return options, nil
}

// compareNames puts the canonical spelling of an option first, which is its greatest, so that it
// takes precedence. Items of a list keep their order: a[9] comes before a[10].
func compareNames(a, b string) int {
	return cmp.Or(strings.Compare(cutIndex(b), cutIndex(a)), len(a)-len(b), strings.Compare(a, b))
}

// operator matches what query languages append to a field's name, as in type__in, type_ne and type!.
var operator = regexp.MustCompile(`^(?i:[^_-]|__|.(?:in|nin|not.*|eq|neq?|is|any|like|prefix|contains|starts_?with|list)?(?:$|[^a-z]))`)

// find returns the option that a parameter begins with, and the rest of its name: from the first
// dot or bracket, or from where it continues a filter's name, as in header_region and type__in.
// The option has no name if the parameter is unrelated.
func (t optionTable) find(param string) (o option, rest string) {
	end := strings.IndexAny(param, ".[")
	if end < 0 {
		end = len(param)
	}
	if o = t.lookup(param[:end]); o.name != "" {
		return o, param[end:]
	}
	for i := range min(end, maxOptionBytes) {
		if strings.IndexByte("_-:!<>~^$*|/( ", param[i]) < 0 {
			continue
		}
		if o = t.lookup(param[:i]); o.name == HeaderOption || o.name == "filter" || o.name == "type" && operator.MatchString(param[i:]) {
			return o, param[i:]
		}
	}
	return option{}, ""
}

// lookup ignores case and inner separators: eventId is event_id.
func (t optionTable) lookup(param string) option {
	var room [maxOptionBytes]byte
	if len(param) > len(room) {
		return option{}
	}
	folded := room[:0]
	for i := range len(param) {
		switch c := param[i]; {
		case 'A' <= c && c <= 'Z':
			folded = append(folded, c+'a'-'A')
		case c != '_' && c != '-' || i == 0 || i == len(param)-1:
			folded = append(folded, c)
		}
	}
	return t[string(folded)]
}

// canonical returns the name of a parameter's option, or an unrelated parameter itself.
func (t optionTable) canonical(param string) (string, error) {
	o, rest := t.find(param)
	switch {
	case o.name == "":
		return param, nil
	case o.refusal != "":
		return "", protocol.BadRequest.Errorf("%s is not supported; %s", protocol.Quote(param), o.refusal)
	case o.name == HeaderOption:
		return headerOption(param, rest)
	case rest == "", o.list && cutIndex(rest) == "":
		return o.name, nil
	case o.list:
		return "", protocol.BadRequest.Errorf("%s is not supported; repeat %s for each value", protocol.Quote(param), o.name)
	case o.takes == anyJSON:
		return "", protocol.BadRequest.Errorf("%s is not supported; send %s as one JSON value", protocol.Quote(param), o.name)
	}
	return "", protocol.BadRequest.Errorf("%s is not supported; %s takes a single value", protocol.Quote(param), o.name)
}

// headerOption reads .NAME or [NAME], which an index may follow.
func headerOption(param, rest string) (string, error) {
	rest = cutIndex(rest)
	if name, ok := strings.CutPrefix(rest, "."); ok && !strings.HasSuffix(name, "]") {
		if len(param) == len(HeaderOption)+len(name) && strings.HasPrefix(param, HeaderOption) {
			return param, nil
		}
		return HeaderOption + name, nil
	}
	if strings.HasPrefix(rest, "[") && strings.HasSuffix(rest, "]") && !strings.Contains(rest, "][") {
		return HeaderOption + rest[1:len(rest)-1], nil
	}
	return "", protocol.BadRequest.Errorf(`%s names no header; write header.region=eu, or in JSON "headers":{"region":"eu"}`, protocol.Quote(param))
}

// cutIndex removes a final [] or [0], with which HTTP libraries write the items of a list.
func cutIndex(name string) string {
	if open, ok := strings.CutSuffix(name, "]"); ok {
		if before, ok := strings.CutSuffix(strings.TrimRight(open, "0123456789"), "["); ok {
			return before
		}
	}
	return name
}
