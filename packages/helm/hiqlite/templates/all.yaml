{{- $name := .Release.Name }}
{{- $known := list "replicas" "image" "imagePullSecrets" "existingSecret" "secretRaft" "secretApi" "config" "secretMounts" "probeScheme" "storage" "resources" "nodeSelector" "tolerations" }}
{{- include "hiqlite.known" (list "" (omit .Values "global" "enabled") $known) }}
{{- include "hiqlite.known" (list "image." .Values.image (list "repository" "tag" "pullPolicy")) }}
{{- include "hiqlite.known" (list "storage." .Values.storage (list "size" "className")) }}
{{- $size := include "hiqlite.text" (list "storage.size" .Values.storage.size) }}
{{- if regexMatch "^[0-9]{1,6}$" $size }}
{{- fail (printf "storage.size: %s is a number of bytes; add a unit, as in %sGi" $size $size) }}
{{- end }}
{{- $secret := include "hiqlite.text" (list "existingSecret" .Values.existingSecret) | default (printf "%s-secrets" $name) }}
{{- $replicas := include "hiqlite.text" (list "replicas" .Values.replicas) }}
{{- if not (regexMatch "^(0|[1-9][0-9]*)$" $replicas) }}
{{- fail (printf "replicas: %q is not a whole number from 0 on" $replicas) }}
{{- end }}
{{- $nodes := list }}
{{- range $i := until (atoi $replicas) }}
{{- $host := printf "%s-%d.%s" $name $i $name }}
{{- $nodes = append $nodes (printf "%d %s:8100 %s:8200" (add $i 1) $host $host) }}
{{- end }}
{{- $env := dict "HQL_NODE_ID_FROM" "k8s" "HQL_NODES" (join "," $nodes) "HQL_LISTEN_ADDR_RAFT" "[::]:8100" "HQL_LISTEN_ADDR_API" "[::]:8200" }}
{{- range $key, $value := .Values.config }}
{{- if and (eq $key (lower $key)) (not (hasSuffix "_proxy" $key)) }}
{{- fail (printf "config.%s: expected the name of a variable, such as HQL_%s" $key (upper $key)) }}
{{- end }}
{{- $_ := set $env $key (include "hiqlite.text" (list (printf "config.%s" $key) $value)) }}
{{- end }}
{{- $tls := or (get $env "HQL_TLS_API_CERT") (eq (get $env "HQL_TLS_AUTO_CERTIFICATES") "true") (eq (get $env "HQL_TLS_AUTO_CERTS") "true") }}
{{- $scheme := .Values.probeScheme | default (ternary "HTTPS" "HTTP" (not (empty $tls))) | toString | upper }}
{{- if not (has $scheme (list "HTTP" "HTTPS")) }}
{{- fail (printf "probeScheme: %q is neither HTTP nor HTTPS" $scheme) }}
{{- end }}
{{- if not .Values.existingSecret }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  labels: {app: {{ $name }}}
stringData:
  HQL_SECRET_RAFT: {{ include "hiqlite.text" (list "secretRaft" .Values.secretRaft) | required "secretRaft: 16 random characters or more, or name an existingSecret" | quote }}
  HQL_SECRET_API: {{ include "hiqlite.text" (list "secretApi" .Values.secretApi) | required "secretApi: 16 random characters or more, or name an existingSecret" | quote }}
---
{{- end }}
# The nodes find each other by name before they are ready: that is how they become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {app: {{ $name }}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: {{ $name }}}
  ports:
    - {name: raft, port: 8100}
    - {name: api, port: 8200}
---
# Clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-api
  labels: {app: {{ $name }}}
spec:
  selector: {app: {{ $name }}}
  ports:
    - {name: api, port: 8200}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {app: {{ $name }}}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: {{ $name }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {app: {{ $name }}}
spec:
  serviceName: {{ $name }}
  replicas: {{ $replicas }}
  podManagementPolicy: Parallel
  minReadySeconds: 10  # an upgrade gives each node time to catch up before it goes on to the next
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      labels: {app: {{ $name }}}
    spec:
      terminationGracePeriodSeconds: 60
      enableServiceLinks: false  # a service named hql would add HQL_PORT and others, and the node would warn of them
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch  # else the kubelet visits every file at every start
        seccompProfile: {type: RuntimeDefault}
      {{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: {{ $name }}}
      containers:
        - name: hiqlite
          image: "{{ .Values.image.repository }}:{{ include "hiqlite.text" (list "image.tag" .Values.image.tag) | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            {{- range $key, $value := $env }}
            - {name: {{ $key }}, value: {{ $value | quote }}}
            {{- end }}
          envFrom:
            - secretRef: {name: {{ $secret | quote }}}
          ports:
            - {name: raft, containerPort: 8100}
            - {name: api, containerPort: 8200}
          startupProbe:
            httpGet: {path: /ping, port: api, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 120
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /ping, port: api, scheme: {{ $scheme }}}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /ready, port: api, scheme: {{ $scheme }}}
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            {{- range $folder, $_ := .Values.secretMounts }}
            - {name: secret-{{ $folder }}, mountPath: /etc/hiqlite/{{ $folder }}, readOnly: true}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        {{- range $folder, $source := .Values.secretMounts }}
        - name: secret-{{ $folder }}
          secret:
            secretName: {{ include "hiqlite.text" (list (printf "secretMounts.%s" $folder) $source) | quote }}
            defaultMode: 288  # 0440: the node refuses secrets that every user can read
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ include "hiqlite.text" (list "storage.className" .) | quote }}
        {{- end }}
        resources:
          requests: {storage: {{ $size | quote }}}
