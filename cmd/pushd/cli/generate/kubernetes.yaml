# {{if gt (len .Nodes) 1}}A cluster of {{len .Nodes}} nodes{{else}}A node{{end}}, one pod each, with a persistent volume per pod.
#
#   pushctl keygen cluster.key && pushctl keygen auth.key
#   kubectl create secret generic pushd-keys --from-file=cluster.key --from-file=auth.key
#   pushctl generate kubernetes | kubectl apply -f -
#
# Clients connect to the Service "pushd" on port 80. It needs no session affinity.
# Port 7343 serves probes and metrics without authentication; no Service lists it.
#
# A pod that lost its volume and has a new IP address can rejoin once its old member is removed:
#
#   pushctl token --auth-hs256-key-file auth.key --sub me --cap '$cluster=admin' |
#     kubectl exec -i pushd-1 -- pushctl cluster rm pushd-0 --token-file -
apiVersion: v1
kind: Service
metadata:
  name: pushd
  labels: {app: pushd}
  annotations:
    # An AWS Application Load Balancer would check "/", which redirects.
    alb.ingress.kubernetes.io/healthcheck-path: /readyz
spec:
  selector: {app: pushd}
  ports:
    - {name: http, port: 80, targetPort: client}
---
# Gives each pod a DNS name. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: pushd-nodes
  labels: {app: pushd}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: pushd}
  ports:
    - {name: peer, port: 7341}
    - {name: gossip, port: 7342}
    - {name: gossip-udp, port: 7342, protocol: UDP}
---
# Keeps a quorum while machines are drained by evicting one storage pod at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: pushd
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: pushd}
    matchExpressions:
      - {key: role, operator: NotIn, values: [edge]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: pushd
  labels: {app: pushd}
spec:
  serviceName: pushd-nodes
{{if eq (len .Nodes) 1}}  # Do not scale this StatefulSet: without a join list, each pod would bootstrap its own cluster.
  # For more pods, generate this file again with --nodes.
{{else}}  # Lower this only by one, after the last pod has left the cluster with 'pushctl agent leave'. Then delete its volume claim.
{{end}}  replicas: {{len .Nodes}}
  # No pod is ready before the others have started, so OrderedReady would deadlock.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: pushd}
  template:
    metadata:
      labels: {app: pushd, role: storage}
      {{- template "pod's annotations"}}
    spec:
      # Autoscalers follow only the rules that a pod states. Hosts are no second spread constraint, because the
      # scheduler would ignore both on machines without a zone.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: pushd, role: storage}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: pushd, role: storage}
      {{- template "pod up to its image" .}}
{{if gt (len .Nodes) 1}}          # Every pod has the same list. A new cluster is bootstrapped only when all of them are up and empty.
          args: [agent, join{{range $i, $n := .Nodes}}, "pushd-{{$i}}.pushd-nodes:7342"{{end}}]
{{end}}          env:
            {{- template "pod from its variables"}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
# Edge nodes serve clients and store no events. Raise replicas for more connections.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: pushd-edge
  labels: {app: pushd}
spec:
  replicas: 0
  selector:
    matchLabels: {app: pushd, role: edge}
  template:
    metadata:
      labels: {app: pushd, role: edge}
      {{- template "pod's annotations"}}
    spec:
      {{- template "pod up to its image" .}}
          args: [agent, join{{range $i, $n := .Nodes}}, "pushd-{{$i}}.pushd-nodes:7342"{{end}}]
          env:
            - {name: PUSHD_ROLE, value: edge}
            {{- template "pod from its variables"}}
        - name: data
          emptyDir: {}

{{- define "pod's annotations"}}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "7343"
{{- end}}

{{- define "pod up to its image"}}
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: pushd
          image: {{yaml .Image}}
{{- end}}

{{- define "pod from its variables"}}
            - name: PUSHD_NODE_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # Kubernetes 1.35 and later copy this label from the machine. Without it, the node has no zone.
            - name: PUSHD_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - {name: PUSHD_HEALTH_ADDR, value: "0.0.0.0:7343"}
            - {name: PUSHD_CLUSTER_KEY_FILE, value: /keys/cluster.key}
            - {name: PUSHD_AUTH_HS256_KEY_FILE, value: /keys/auth.key}
          ports:
            - {name: client, containerPort: 7340}
            - {name: peer, containerPort: 7341}
            - {name: gossip, containerPort: 7342}
            - {name: gossip-udp, containerPort: 7342, protocol: UDP}
            - {name: health, containerPort: 7343}
          startupProbe:
            httpGet: {path: /startupz, port: health}
            periodSeconds: 2
            failureThreshold: 300
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 2
            failureThreshold: 1
          livenessProbe:
            httpGet: {path: /livez, port: health}
            periodSeconds: 10
            failureThreshold: 6
          # A node sets its Go memory limit to 85% of limits.memory, or of the host's memory without one. GOMEMLIMIT can only lower that.
          resources:
            requests: {cpu: 250m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: keys, mountPath: /keys, readOnly: true}
      volumes:
        - name: keys
          secret: {secretName: pushd-keys}
{{- end}}
