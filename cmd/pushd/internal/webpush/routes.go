package webpush

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/pushd/pushd/edge/api"
	"github.com/pushd/pushd/edge/auth"
	"github.com/pushd/pushd/protocol"
	"github.com/pushd/pushd/protocol/input"
	"github.com/pushd/pushd/protocol/wire"
)

// Routes returns the routes of Web Push. If s is nil, they tell every client how to turn it on.
func Routes(s *Service, p *api.Publishing) []api.Route {
	register := func(w http.ResponseWriter, r *http.Request) error { return s.register(w, r, p) }
	routes := []api.Route{
		{Path: "/v1/webpush", Public: true, Methods: api.On(http.MethodGet, s.publicKey), Options: api.Takes(http.MethodGet)},
		{
			Path: "/v1/topics/{topic}/devices", Permission: "push on the topic, and sub to register", Operation: protocol.OperationSubscribe,
			Methods: map[string]api.Handler{http.MethodPost: register, http.MethodGet: s.list, http.MethodDelete: s.erase},
			Options: map[string]api.Options{http.MethodPost: {Payload: true}, http.MethodGet: {}, http.MethodDelete: {}},
		},
		{Path: "/v1/topics/{topic}/devices/{id}", Permission: "push on the topic", Methods: api.On(http.MethodDelete, s.remove), Options: api.Takes(http.MethodDelete)},
	}
	if s == nil {
		for i := range routes {
			routes[i].Public = true
			for method := range routes[i].Methods {
				routes[i].Methods[method] = turnedOff
			}
		}
	}
	return routes
}

func turnedOff(http.ResponseWriter, *http.Request) error {
	return protocol.NoSuchRoute.Errorf("Web Push is off on this node; start it with --webpush-key-file and --webpush-subject")
}

// publicKey serves GET /v1/webpush.
func (s *Service) publicKey(w http.ResponseWriter, _ *http.Request) error {
	return api.WriteJSON(w, http.StatusOK, protocol.WebPushKey{PublicKey: s.o.Key.Public()})
}

// topicOf returns the topic of a request, if its client may manage the topic's devices.
func topicOf(r *http.Request) (string, error) {
	topic := r.PathValue("topic")
	return topic, cmp.Or(protocol.CheckTopic(topic), api.PrincipalOf(r).Require(auth.Push, topic))
}

// register serves POST /v1/topics/{topic}/devices.
func (s *Service) register(w http.ResponseWriter, r *http.Request, p *api.Publishing) error {
	topic, err := topicOf(r)
	who := api.PrincipalOf(r)
	if err := cmp.Or(err, who.Require(auth.Subscribe, topic)); err != nil {
		return err
	}
	if !canHaveDevices(topic) {
		return protocol.BadTopic.Errorf("topic %s cannot have devices: it must not be a system topic, and may have at most %d bytes", protocol.Quote(topic), maxTopicBytes)
	}
	d, err := s.readDevice(w, r, p)
	if err != nil {
		return err
	}
	if err := who.Spend(1); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	if err := cmp.Or(s.o.RequireTime(), s.requireCoverage(ctx, topic)); err != nil {
		return err
	}
	if err := cmp.Or(s.prepareDevices(ctx), s.requireKept(topic)); err != nil {
		return err
	}
	if d.Created = s.o.Now().UTC(); who != nil {
		d.Sub = shorten(who.Subject, protocol.MaxLabelBytes)
	}
	stored, created, err := s.devices.register(ctx, topic, d)
	if err != nil || !created {
		return api.WriteAnswer(w, stored, err)
	}
	return api.WriteJSON(w, http.StatusCreated, stored)
}

// readDevice reads the subscription in a request's body.
func (s *Service) readDevice(w http.ResponseWriter, r *http.Request, p *api.Publishing) (d device, err error) {
	if r.ContentLength > maxBodyBytes {
		return d, api.TooLarge(maxBodyBytes)
	}
	body, err := p.ReadPayload(w, r)
	if err != nil {
		return d, err
	}
	subscription, err := decodeSubscription(body)
	if err != nil {
		return d, err
	}
	at, err := s.checkEndpoint(subscription.Endpoint)
	if err != nil {
		return d, protocol.BadRequest.Errorf("%v", err)
	}
	to, err := parseRecipient(subscription.Keys)
	if err != nil {
		return d, protocol.BadRequest.Errorf("%v", err)
	}
	subscription.Keys = to.keys()
	return device{protocol.Device{ID: deviceID(subscription.Endpoint), Service: at.service}, subscription}, nil
}

// decodeSubscription reads what PushSubscription.toJSON returns. It ignores other fields, which browsers and libraries add.
// It needs no expirationTime, because the push service reports an expired subscription with 404 or 410.
func decodeSubscription(body []byte) (protocol.PushSubscription, error) {
	if len(body) > maxBodyBytes {
		return protocol.PushSubscription{}, api.TooLarge(maxBodyBytes)
	}
	var given protocol.PushSubscription
	body, err := input.Decode(body)
	if err == nil {
		err = wire.CheckJSON(body)
	}
	if err == nil {
		err = json.Unmarshal(body, &given)
	}
	if err != nil {
		const form = `{"endpoint":"https://…","keys":{"p256dh":"…","auth":"…"}}`
		return protocol.PushSubscription{}, protocol.BadJSON.Errorf("the body must be the JSON of a PushSubscription, %s: %s", form, shorten(wire.DescribeJSONError(err), maxQuotedBytes))
	}
	return given, nil
}

// checkEndpoint applies this node's rules for push services and for webhooks.
func (s *Service) checkEndpoint(text string) (endpoint, error) {
	at, err := s.o.Hosts.parseEndpoint(text)
	if err != nil {
		return at, err
	}
	if err := s.o.Webhooks.CheckURL(text); err != nil {
		return at, errors.New("endpoint: " + strings.TrimPrefix(api.ErrorOf(err).Detail, "url: "))
	}
	return at, nil
}

// withTopic runs a step of a route that needs only the push permission.
func withTopic(r *http.Request, step func(ctx context.Context, topic string) error) error {
	topic, err := topicOf(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	return step(ctx, topic)
}

// list serves GET /v1/topics/{topic}/devices.
func (s *Service) list(w http.ResponseWriter, r *http.Request) error {
	return withTopic(r, func(ctx context.Context, topic string) error {
		ctx, cancel := context.WithTimeout(ctx, startWithin) // another node may be able to respond
		defer cancel()
		stored, err := s.devices.list(ctx, topic)
		list := protocol.DeviceList{Devices: make([]protocol.Device, len(stored))}
		for i, d := range stored {
			list.Devices[i] = d.Device
		}
		return api.WriteAnswer(w, list, err)
	})
}

// remove serves DELETE /v1/topics/{topic}/devices/{id}.
func (s *Service) remove(w http.ResponseWriter, r *http.Request) error {
	return withTopic(r, func(ctx context.Context, topic string) error {
		return api.WriteDone(w, s.devices.remove(ctx, topic, r.PathValue("id")))
	})
}

// erase serves DELETE /v1/topics/{topic}/devices.
func (s *Service) erase(w http.ResponseWriter, r *http.Request) error {
	return withTopic(r, func(ctx context.Context, topic string) error {
		return api.WriteDone(w, s.devices.erase(ctx, topic))
	})
}
