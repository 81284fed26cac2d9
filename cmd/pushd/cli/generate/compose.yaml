# {{if gt (len .Nodes) 1}}{{len .Nodes}} nodes{{else}}A node{{end}} on one machine, for evaluation. In production, run one node per machine.
#
#   pushctl generate docker > Dockerfile && docker build -t {{.Image}} .
#   pushctl keygen cluster.key && pushctl keygen auth.key && chmod 644 cluster.key auth.key
#   docker compose up -d --wait
#   export PUSHD_TOKEN=$(pushctl token --auth-hs256-key-file auth.key --sub me --cap '**=*' --cap '$**=admin')
#   pushctl cluster status
#
# A node sets its Go memory limit to 85% of mem_limit, or of the host's memory without one. GOMEMLIMIT can only lower that.

x-node: &node
  image: {{yaml .Image}}
  restart: unless-stopped
  stop_grace_period: 45s
  secrets: [cluster_key, auth_key]
  ulimits:
    nofile: 1048576{{if gt (len .Nodes) 1}}
  # Every node has the same list. A new cluster is bootstrapped only when all of them are up and empty.
  command: ["agent", "join"{{range $i, $n := .Nodes}}, "n{{inc $i}}:7342"{{end}}]{{end}}

x-environment: &environment
  PUSHD_CLUSTER_KEY_FILE: /run/secrets/cluster_key
  PUSHD_AUTH_HS256_KEY_FILE: /run/secrets/auth_key

services:{{range $i, $n := .Nodes}}
  n{{inc $i}}:
    <<: *node
    environment: {<<: *environment, PUSHD_NODE_NAME: n{{inc $i}}}
    ports: ["127.0.0.1:{{port $i}}:7340"]
    volumes: ["n{{inc $i}}:/data"]{{end}}

volumes:{{range $i, $n := .Nodes}}
  n{{inc $i}}:{{end}}

secrets:
  cluster_key: {file: ./cluster.key}
  auth_key: {file: ./auth.key}
