{{- /*
The user's application in the pods of all.yaml. Each template takes the dictionary of _app_values.tpl.

A pod starts in this order, and stops in the reverse one:
  launcher   copies the launcher from the node's image into a volume, and ends
  balancer   only for a singleton with a port
  hiqlite    the node, which alone has the secrets
  app        the user's image, with the launcher as its command

A rolling update waits for each pod to be ready, so a standby of a singleton must count as ready. The Service then sends it connections too.
So each pod has a balancer, which forwards them to the pod where the program runs.
*/}}
{{- define "hiqlite.app.container" -}}
{{- $given := .root.Values.app -}}
{{- $ready := dict "httpGet" (dict "path" (ternary "/ready?standby" "/ready" .singleton) "port" "ready") "periodSeconds" 2 "timeoutSeconds" 2 -}}
{{- $alive := dict "httpGet" (dict "path" "/health" "port" "ready") "timeoutSeconds" 5 -}}
{{- /* The user's liveness probe must not end a pod that waits for a quorum or a migration. */ -}}
{{- $started := merge (dict "periodSeconds" 2 "failureThreshold" 43200) (ternary $ready $alive (hasKey .asInPod "livenessProbe")) -}}
- name: app
  image: {{ quote .image }}
  command: {{ toJson .command }}
  {{- with $given.env }}
  env:
    {{- range $key, $value := . }}
    {{- if kindIs "map" $value }}
    - {name: {{ quote $key }}, valueFrom: {{ toJson $value }}}
    {{- else }}
    - {name: {{ quote $key }}, value: {{ include "hiqlite.text" (list (printf "app.env.%s" $key) $value) | quote }}}
    {{- end }}
    {{- end }}
  {{- end }}
  ports:
    - {name: ready, containerPort: {{ .readyPort }}}
    {{- if .port }}
    - {name: http, containerPort: {{ ternary .balancerPort .port .balances }}}  # the Service's target
    {{- end }}
  {{- $fields := dict "startupProbe" $started "livenessProbe" $alive "readinessProbe" $ready }}
  {{- range $key, $value := .asInPod }}
  {{- $_ := set $fields $key $value }}
  {{- end }}
  {{- toYaml $fields | nindent 2 }}
  {{- if and .port .stopDelaySeconds }}
  lifecycle:
    preStop: {sleep: {seconds: {{ .stopDelaySeconds }}}}  # until the Service sends no more connections
  {{- end }}
  securityContext:
    allowPrivilegeEscalation: false
    {{- if .runAsUser }}
    capabilities: {drop: [ALL]}
    {{- else }}
    runAsNonRoot: false
    runAsUser: 0
    {{- end }}
  volumeMounts:
    - {name: data, mountPath: /data}
    - {name: launcher, mountPath: /opt/hiqlite, readOnly: true}
    {{- range $given.volumeMounts }}
    - {{ toJson . }}
    {{- end }}
{{- end }}

{{- define "hiqlite.app.helpers" -}}
{{- $confined := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
- name: launcher
  image: {{ quote .nodeImage }}
  imagePullPolicy: {{ .root.Values.image.pullPolicy }}
  command:
    - sh
    - -ec
    - |
      [ -d /opt/hiqlite ] || { echo "this image has no /opt/hiqlite; build it after: scripts/packages deb tar" >&2; exit 1; }
      cp -Rf /opt/hiqlite/bin /opt/hiqlite/lib /launcher/
  resources: {{ toJson .root.Values.resources }}
  securityContext: {{ toJson $confined }}
  volumeMounts:
    - {name: launcher, mountPath: /launcher}
{{- if .balances }}
- name: balancer
  restartPolicy: Always
  image: {{ quote .balancerImage }}
  command: [haproxy, -W, -db, -f, /etc/balancer/haproxy.cfg]
  env:
    - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
  resources:
    requests: {cpu: 10m, memory: 32Mi}
  securityContext: {{ toJson $confined }}
  volumeMounts:
    - {name: balancer, mountPath: /etc/balancer, readOnly: true}
{{- end }}
{{- end }}

{{- define "hiqlite.app.volumes" -}}
- name: launcher
  emptyDir: {}
{{- if .balances }}
- name: balancer
  configMap: {name: {{ .root.Release.Name }}-balancer}
{{- end }}
{{- range .root.Values.app.volumes }}
{{- if or (has .name (list "data" "tmp" "environment" "launcher" "balancer")) (hasPrefix "secret-" .name) }}
{{- fail (printf "app.volumes: the chart uses the name %q itself; choose another" .name) }}
{{- end }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- /* HAProxy does not use the search list of resolv.conf, so the names are complete. */}}
{{- define "hiqlite.app.haproxy" -}}
{{- $name := .root.Release.Name -}}
global
  maxconn 4096
  nbthread 1
  hard-stop-after 5s
resolvers cluster
  parse-resolv-conf
listen app
  mode tcp
  bind "${POD_IP}:{{ .balancerPort }}"
  timeout connect 2s
  timeout check 2s
  timeout client 1h
  timeout server 1h
  retries 3
  option redispatch 1
  option httpchk GET /ready
  default-server check port {{ .readyPort }} inter 500ms downinter 250ms fall 3 rise 1 resolvers cluster init-addr none
  {{- range $i := until .replicas }}
  server {{ $name }}-{{ $i }} {{ $name }}-{{ $i }}.{{ $name }}.{{ $.root.Release.Namespace }}.svc.{{ $.clusterDomain }}:{{ $.port }}
  {{- end }}
{{- end }}

{{- define "hiqlite.app.objects" }}
{{- $name := .root.Release.Name }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-app
  labels: {app: {{ $name }}}
  {{- with .serviceAnnotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ quote $key }}: {{ include "hiqlite.text" (list (printf "app.service.annotations.%s" $key) $value) | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ .serviceType }}
  selector: {app: {{ $name }}}
  ports:
    - {name: http, port: {{ .servicePort }}, targetPort: http}
---
{{- if .balances }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-balancer
  labels: {app: {{ $name }}}
data:
  haproxy.cfg: | {{- include "hiqlite.app.haproxy" . | nindent 4 }}
---
{{- end }}
{{- end }}
