package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/pushd/pushd/cmd/pushd/node"
)

// Node is everything that a node is told: by defaults, then the configuration
// file, then the environment, then flags.
type Node struct {
	node.Config
	LogLevel string
	pusher   pusherSources
	sources  string            // the file with the sources of inbound webhooks
	origins  map[string]string // by the setting's name; one that is not set has none

	sourceSecretFiles, appSecretFiles []string // that the sources and the Pusher apps name

	Problems       []string // they fail [Node.Validate]; dev and config show only warn
	inFile         int      // number of settings in the configuration file
	literalDataDir string   // data-dir before YAML resolution, trimming and expansion
	expansion      expansion
}

// foundAfter is how long a node with an empty disk waits for the cluster that it
// belonged to: the members call it every 2 s.
const foundAfter = 3 * time.Second

// setting is one setting of a node. Flag, environment variable and key of the
// configuration file are made of its name, so that each exists if one does.
type setting struct {
	name     string // max-readers: the flag --max-readers, PUSHD_MAX_READERS, max_readers in the file
	group    string // heading of the reference; those of groupLimits stand below "limits:" in the file
	usage    string // a `WORD` in it stands for the value in the help
	initial  string // what applies while it is not set, as a value or in words
	reloaded bool   // SIGHUP changes it in a running node
	field    func(*Node) any
}

const (
	groupNode      = "Node"
	groupCluster   = "Cluster"
	groupStorage   = "Storage"
	groupClients   = "Client connections"
	groupAuth      = "Authentication"
	groupLimits    = "Limits"
	groupWebhooks  = "Webhooks"
	groupWebPush   = "Web Push"
	groupTelemetry = "Logs and traces"
)

// settings is the one list of settings. Flags, environment, file, help and the
// configuration reference are made of it.
func settings() []setting {
	return slices.Concat(nodeSettings(), clientSettings(), serviceSettings())
}

// nodeSettings cover the node's identity, its cluster and its storage.
func nodeSettings() []setting {
	return []setting{
		{"node-name", groupNode, "node `NAME`, unique in the cluster", "host name and client port", false, func(c *Node) any { return &c.NodeName }},
		{"data-dir", groupNode, "`DIR` that stores the node's data", "pushd-data", false, func(c *Node) any { return &c.DataDir }},
		{"client-addr", groupNode, "listen `ADDR` for clients", "127.0.0.1:7340", false, func(c *Node) any { return &c.ClientAddr }},
		{"peer-addr", groupNode, "listen `ADDR` for other nodes", "127.0.0.1:7341", false, func(c *Node) any { return &c.PeerAddr }},
		{"gossip-addr", groupNode, "listen `ADDR` for gossip, TCP and UDP", "127.0.0.1:7342", false, func(c *Node) any { return &c.GossipAddr }},
		{"advertise-addr", groupNode, "`HOST[:PORT]` at which other nodes reach this node (NAT, containers). PORT is the published gossip port; the peer and client ports shift by the same amount", "gossip-addr; for 0.0.0.0, the local address that routes to the join list", false, func(c *Node) any { return &c.AdvertiseAddr }},
		{"health-addr", groupNode, "`ADDR` of a plain HTTP listener for /livez, /readyz, /startupz and /metrics, without TLS, PROXY protocol or authentication", "none", false, func(c *Node) any { return &c.HealthAddr }},
		{"port-offset", groupNode, "add `N` to the three default ports", "0", false, func(c *Node) any { return &c.PortOffset }},
		{"role", groupNode, "`ROLE`: full, or edge for a node that serves clients and stores no events", "full", false, func(c *Node) any { return &c.Role }},
		{"zone", groupNode, "availability `ZONE`; the replicas of a partition are spread across zones", "none", false, func(c *Node) any { return &c.Zone }},
		{"drain-timeout", groupNode, "`TIME` after SIGTERM until the remaining clients are disconnected", "25s", true, func(c *Node) any { return &c.DrainTimeout }},

		{"join", groupCluster, "gossip `ADDR` of a cluster member; repeatable. Every node can use the same list of all nodes", "bootstrap a cluster, or rejoin the one in data-dir", false, func(c *Node) any { return &c.Join }},
		{"bootstrap", groupCluster, "bootstrap a new cluster without waiting for every node in join, unless a reachable node has one; use it once, on one node", "false", false, func(c *Node) any { return &c.Bootstrap }},
		{"cluster-key-file", groupCluster, "`FILE` with the shared keys that authenticate and encrypt traffic between nodes (see pushctl keygen)", "none; required beyond loopback, and in a cluster with authentication, unless insecure-cluster is set", false, func(c *Node) any { return &c.ClusterKeyFile }},
		{"insecure-cluster", groupCluster, "allow anybody who can reach the node to join without a cluster key", "false", false, func(c *Node) any { return &c.InsecureCluster }},
		{"partitions", groupCluster, "create `N` partitions when this node bootstraps a cluster", "3", false, func(c *Node) any { return &c.Partitions }},
		{"replicas", groupCluster, "keep `N` replicas of each partition; must be the same on all nodes", "3", false, func(c *Node) any { return &c.Replicas }},
		{"replace-after", groupCluster, "`TIME` a node can be down before its replicas move to other nodes", "10m", true, func(c *Node) any { return &c.ReplaceAfter }},
		{"found-after", groupCluster, "`TIME` a node with an empty data directory waits for an existing cluster before it bootstraps one", "3s", false, func(c *Node) any { return &c.FoundAfter }},

		{"min-free-mib", groupStorage, "reject new events when the data disk has less than `N` MiB free, and limit backlogs below three times that; also accepts a size such as 2GiB", "a tenth of the disk, at most 2048", false, func(c *Node) any { return &c.MinFreeMiB }},
		{"memory-ceiling", groupStorage, "refuse new topics and scheduled events once the state of the node's replicas takes this `SIZE` of memory, such as 2GiB; off disables the ceiling", "usually a third to nine tenths of GOMEMLIMIT", false, func(c *Node) any { return &c.MemoryCeiling }},
		{"commit-interval", groupStorage, "commit publishes together every `TIME`, such as 4ms, or when a batch is full; saves CPU and disk syncs, and adds latency. At most 100ms; 0 commits immediately", "0s", false, func(c *Node) any { return &c.CommitInterval }},
		{"transfer-mib", groupStorage, "send at most `N` MiB per second to replicas that are catching up, and rewrite half as much after a split", "64", false, func(c *Node) any { return &c.TransferMiB }},
	}
}

// clientSettings cover client connections and authentication.
func clientSettings() []setting {
	return []setting{
		{"client-socket", groupClients, "`PATH` of a Unix socket for clients, in addition to client-addr", "none", false, func(c *Node) any { return &c.ClientSocket }},
		{"client-socket-mode", groupClients, "octal file `MODE` of client-socket, such as 0660", "set by the umask", false, func(c *Node) any { return &c.ClientSocketMode }},
		{"tls-cert-file", groupClients, "PEM `FILE` with the TLS certificate chain for client-addr; reloaded when it changes", "none: plain HTTP", false, func(c *Node) any { return &c.TLSCertFile }},
		{"tls-key-file", groupClients, "PEM `FILE` with the certificate's private key", "none", false, func(c *Node) any { return &c.TLSKeyFile }},
		{"proxy-protocol", groupClients, "require a PROXY protocol header on every connection to client-addr", "false", false, func(c *Node) any { return &c.ProxyProtocol }},
		{"trusted-proxies", groupClients, "`CIDR`s of proxies whose PROXY and X-Forwarded-For headers are trusted", "none; PROXY headers from loopback if client-addr is on loopback", false, func(c *Node) any { return &c.TrustedProxies }},
		{"allow-origin", groupClients, "browser `ORIGIN` allowed by CORS, such as https://app.example.com or https://*.example.com; repeatable. * allows any origin, without cookies", "the node's own origin and localhost", false, func(c *Node) any { return &c.AllowOrigin }},
		{"ws-deflate", groupClients, "compress events for WebSockets that offer permessage-deflate", "false", false, func(c *Node) any { return &c.WSDeflate }},
		{"http2-fallback", groupClients, "serve HTTP/2 with Go's net/http instead of the event loops, which takes more memory and CPU", "false", false, func(c *Node) any { return &c.HTTP2Fallback }},

		{"auth-hs256-key-file", groupAuth, "`FILE` with secrets that verify HS256 tokens, one per line (see pushctl keygen)", "none", false, func(c *Node) any { return &c.AuthHS256KeyFile }},
		{"auth-public-key-file", groupAuth, "PEM `FILE` with public keys that verify RSA, ECDSA and EdDSA tokens", "none", false, func(c *Node) any { return &c.AuthPublicKeyFile }},
		{"auth-jwks-url", groupAuth, "`URL` of an identity provider's JSON Web Key Set or OpenID discovery document; requires auth-issuer and auth-audience", "none", false, func(c *Node) any { return &c.AuthJWKSURL }},
		{"auth-issuer", groupAuth, "require tokens to have this `NAME` as iss", "any", false, func(c *Node) any { return &c.AuthIssuer }},
		{"auth-audience", groupAuth, "require tokens to have this `NAME` in aud", "any", false, func(c *Node) any { return &c.AuthAudience }},
		{"auth-audience-claim", groupAuth, "`NAME` of a claim, such as client_id or azp, that is checked instead of aud in tokens that have it", "none", false, func(c *Node) any { return &c.AuthAudienceClaim }},
		{"auth-jwks-allow-http", groupAuth, "allow an http:// auth-jwks-url beyond loopback; only for a trusted network", "false", false, func(c *Node) any { return &c.AuthJWKSAllowHTTP }},
		{"auth-cap-claim", groupAuth, "`NAME` of the claim that holds a token's permissions; may be a path such as app_metadata.cap", "cap", false, func(c *Node) any { return &c.AuthCapClaim }},
		{"auth-public", groupAuth, "`PATTERN=PERMISSIONS` granted without a token, such as scores.**=sub,hist; repeatable", "none", false, func(c *Node) any { return &c.AuthPublic }},
		{"auth-default-cap", groupAuth, "`PATTERN=PERMISSIONS` granted to every valid token, such as users.{sub}=sub,hist; repeatable", "none", false, func(c *Node) any { return &c.AuthDefaultCap }},
		{"auth-role-cap", groupAuth, "`ROLE/PATTERN=PERMISSIONS` granted to tokens with that role or scope, such as editor/docs.**=sub,pub; repeatable", "none", false, func(c *Node) any { return &c.AuthRoleCap }},
		{"auth-role-claim", groupAuth, "`NAME` of the claim with the roles of auth-role-cap; may be a path such as realm_access.roles", "scope", false, func(c *Node) any { return &c.AuthRoleClaim }},
		{"auth-keys-file", groupAuth, "`FILE` with API keys and their permissions (see pushctl token --api-key)", "none", false, func(c *Node) any { return &c.AuthKeysFile }},
		{pusherAppSetting, groupAuth, "serve a Pusher Channels app with the credentials `ID:KEY:SECRET`; repeatable, and the same on all nodes", "none", true, func(c *Node) any { return &c.pusher.specs }},
		{pusherAppsFileName, groupAuth, "YAML `FILE` with Pusher Channels apps, their secrets and their options", "none", true, func(c *Node) any { return &c.pusher.file }},
		{sourcesFileName, groupAuth, "YAML `FILE` with the providers that may send webhooks to /v1/sources/NAME, and their secrets; the same on all nodes", "none", true, func(c *Node) any { return &c.sources }},
		{"insecure-no-auth", groupAuth, "serve everybody without authentication, also beyond loopback, through a proxy, or beside Pusher apps", "false", false, func(c *Node) any { return &c.InsecureNoAuth }},
	}
}

// serviceSettings cover limits, webhooks, Web Push and telemetry.
func serviceSettings() []setting {
	return []setting{
		{"max-connections", groupLimits, "at most `N` concurrent client connections", "the open file limit minus an eighth or 1000, whichever is more", false, func(c *Node) any { return &c.Limits.Connections }},
		{"max-connections-per-address", groupLimits, "at most `N` connections per client address or IPv6 /64 network", "no limit", false, func(c *Node) any { return &c.Limits.ConnectionsPerAddress }},
		{"max-failed-logins", groupLimits, "after `N` invalid tokens or API keys from one address in a minute, reject its new tokens for the rest of that minute. Behind a proxy, set trusted-proxies first", "no limit", false, func(c *Node) any { return &c.Limits.FailedLogins }},
		{"max-readers", groupLimits, "at most `N` concurrent subscribers", "65536", false, func(c *Node) any { return &c.Limits.Readers }},
		{"max-client-memory", groupLimits, "`SIZE` of the memory budget for all clients together, such as 512MiB; when it is nearly used up, the clients that need the most memory are delayed or rejected", "half of GOMEMLIMIT, which on Linux follows the cgroup's limit or physical memory", false, func(c *Node) any { return &c.Limits.ClientMemoryBytes }},
		{"max-event-bytes", groupLimits, "maximum `SIZE` of an event payload, such as 65536 or 1MB; at most 2MB, and the same on all nodes", "1048576", false, func(c *Node) any { return &c.Limits.EventBytes }},
		{"max-frame-bytes", groupLimits, "maximum `SIZE` of a WebSocket frame from a client", "same as max-message-bytes", false, func(c *Node) any { return &c.Limits.FrameBytes }},
		{"max-message-bytes", groupLimits, "maximum `SIZE` of a WebSocket message from a client, after decompression", "the largest event in base64 plus 64 KiB", false, func(c *Node) any { return &c.Limits.MessageBytes }},
		{"max-subscriptions", groupLimits, "at most `N` subscriptions per WebSocket", "128", false, func(c *Node) any { return &c.Limits.Subscriptions }},
		{"max-commands-per-second", groupLimits, "rate limit of `N` commands per second per WebSocket", "no limit", false, func(c *Node) any { return &c.Limits.CommandsPerSecond }},
		{"handshake-timeout", groupLimits, "`TIME` allowed for the PROXY header and TLS handshake, and again for request headers", "10s", false, func(c *Node) any { return &c.Limits.HandshakeTimeout }},
		{"idle-timeout", groupLimits, "`TIME` a connection stays open between requests", "2m0s", false, func(c *Node) any { return &c.Limits.IdleTimeout }},
		{"stall-timeout", groupLimits, "`TIME` after which a client that has stopped reading is disconnected", "30s", false, func(c *Node) any { return &c.Limits.StallTimeout }},

		{"webhook-allow-host", groupWebhooks, "private `HOST-OR-CIDR`s that webhooks without an owner may call. Metadata and cluster addresses stay blocked", "none", false, func(c *Node) any { return &c.WebhookAllowHosts }},
		{"webhook-allow-private", groupWebhooks, "allow webhooks to private and loopback addresses", "false", false, func(c *Node) any { return &c.WebhookAllowPrivate }},
		{"webhook-allow-http", groupWebhooks, "allow webhooks to http:// URLs", "false", false, func(c *Node) any { return &c.WebhookAllowHTTP }},
		{"webhook-no-verify", groupWebhooks, "skip the verification handshake for all webhooks", "false", false, func(c *Node) any { return &c.WebhookNoVerify }},
		{"webhook-ca-file", groupWebhooks, "PEM `FILE` with CA certificates to trust for webhook endpoints, in addition to the system's", "none", false, func(c *Node) any { return &c.WebhookCAFile }},
		{"webhook-proxy", groupWebhooks, "`URL` of an outbound proxy for webhook requests", "none", false, func(c *Node) any { return &c.WebhookProxy }},
		{"webhook-origin", groupWebhooks, "DNS `NAME` sent in the WebHook-Request-Origin header", "pushd", false, func(c *Node) any { return &c.WebhookOrigin }},

		{"webpush-key-file", groupWebPush, "`FILE` with the VAPID private key, in base64url or PEM (see pushctl keygen --webpush); the same on all nodes", "none: Web Push is off", false, func(c *Node) any { return &c.WebPushKeyFile }},
		{"webpush-subject", groupWebPush, "`ADDRESS` at which push services can contact you, such as mailto:ops@example.com or an https URL", "none; required with webpush-key-file", false, func(c *Node) any { return &c.WebPushSubject }},
		{"webpush-allow-host", groupWebPush, "`HOST`s of push services besides those of Chrome, Edge, Firefox and Safari. A private one also needs webhook-allow-host", "none", false, func(c *Node) any { return &c.WebPushAllowHosts }},

		{"log-level", groupTelemetry, "`LEVEL`: debug, info, warn or error", "info", true, func(c *Node) any { return &c.LogLevel }},
		{"otlp-endpoint", groupTelemetry, "`URL` of an OpenTelemetry collector that receives traces and metrics over HTTP", "OTEL_EXPORTER_OTLP_ENDPOINT, else none", false, func(c *Node) any { return &c.OTLPEndpoint }},
	}
}

// variable is the setting's environment variable.
func (s *setting) variable() string { return "PUSHD_" + strings.ToUpper(s.key()) }

// key is the setting's key in the configuration file.
func (s *setting) key() string { return strings.ReplaceAll(s.name, "-", "_") }

// path is the key with the key of the mapping around it.
func (s *setting) path() string {
	if s.group == groupLimits {
		return "limits." + s.key()
	}
	return s.key()
}

// kind is the type of the setting's value, in words.
func (s *setting) kind() string {
	switch s.field(&Node{}).(type) {
	case *int:
		return "number"
	case *bool:
		return "true or false"
	case *time.Duration:
		return "duration"
	case *[]string:
		return "list"
	}
	return "text"
}

// text is the setting in c as parse reads it.
func (s *setting) text(c *Node) string {
	if list, ok := s.field(c).(*[]string); ok {
		return strings.Join(*list, ",")
	}
	return fmt.Sprint(reflect.ValueOf(s.field(c)).Elem().Interface())
}

// Flags are the flags of every command that needs the settings of a node.
func Flags() []cli.Flag {
	flags := []cli.Flag{&cli.StringFlag{Name: "config", EnvVars: []string{"PUSHD_CONFIG"}, Usage: "YAML configuration `FILE` (see pushctl config init)"}}
	for _, s := range settings() {
		flags = append(flags, s.flag())
	}
	return append(flags, removedFlags()...)
}
