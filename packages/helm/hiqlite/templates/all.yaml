{{- $name := .Release.Name }}
{{- $known := list "replicas" "image" "imagePullSecrets" "existingSecret" "secretRaft" "secretApi" "secretRaftPrevious" "secretApiPrevious" "restartOnSecretChange" "serviceAccount" "service" "config" "secretMounts" "probeScheme" "storage" "resources" "nodeSelector" "tolerations" "app" }}
{{- include "hiqlite.known" (list "" (omit .Values "global" "enabled") $known) }}
{{- include "hiqlite.known" (list "image." .Values.image (list "repository" "tag" "pullPolicy")) }}
{{- include "hiqlite.known" (list "storage." .Values.storage (list "size" "className")) }}
{{- /* `helm upgrade --reuse-values` from an older chart has no defaults for these three. */}}
{{- $account := .Values.serviceAccount | default dict }}
{{- $service := .Values.service | default dict }}
{{- $restarts := ne (include "hiqlite.boolean" (list "restartOnSecretChange" .Values.restartOnSecretChange)) "false" }}
{{- include "hiqlite.known" (list "serviceAccount." $account (list "create" "name" "annotations")) }}
{{- include "hiqlite.known" (list "service." $service (list "sessionAffinity")) }}
{{- $createsAccount := eq (include "hiqlite.boolean" (list "serviceAccount.create" $account.create)) "true" }}
{{- $accountName := include "hiqlite.text" (list "serviceAccount.name" $account.name) | default (ternary $name "" $createsAccount) }}
{{- if and $account.annotations (not $createsAccount) }}
{{- fail "serviceAccount.annotations: the chart annotates only an account that it creates; set serviceAccount.create=true, or annotate yours with kubectl" }}
{{- end }}
{{- $affinity := $service.sessionAffinity | default "None" | toString }}
{{- if not (has $affinity (list "None" "ClientIP")) }}
{{- fail (printf "service.sessionAffinity: %q is neither None nor ClientIP" $affinity) }}
{{- end }}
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
{{- $env := dict "HQL_NODE_ID_FROM" "k8s" "HQL_NODES" (join "," $nodes) "HQL_LISTEN_ADDR_RAFT" "[::]:8100" "HQL_LISTEN_ADDR_API" "[::]:8200" "HQL_SECRETS_DIR" "/etc/hiqlite-environment" }}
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
{{- if and $restarts (gt (atoi $replicas) 1) }}
{{- include "hiqlite.checkRotation" (list . $secret $env) }}
{{- end }}
{{- /* A node reloads these files. A file wins over its variable, so one that `config` overrides is not mounted. */}}
{{- $reloaded := list }}
{{- range list "HQL_SECRET_RAFT" "HQL_SECRET_API" "HQL_SECRET_RAFT_PREVIOUS" "HQL_SECRET_API_PREVIOUS" }}
{{- if not (hasKey $env .) }}
{{- $reloaded = append $reloaded (dict "key" . "path" .) }}
{{- end }}
{{- end }}
{{- $previous := dict }}
{{- range $key, $variable := dict "secretRaftPrevious" "HQL_SECRET_RAFT_PREVIOUS" "secretApiPrevious" "HQL_SECRET_API_PREVIOUS" }}
{{- with include "hiqlite.text" (list $key (get $.Values $key)) }}
{{- if $.Values.existingSecret }}
{{- fail (printf "%s: the chart does not write to an existingSecret; add the key %s to that Secret" $key $variable) }}
{{- end }}
{{- $_ := set $previous $variable . }}
{{- end }}
{{- end }}
{{- $image := printf "%s:%s" .Values.image.repository (include "hiqlite.text" (list "image.tag" .Values.image.tag) | default .Chart.AppVersion) }}
{{- $app := dict }}
{{- if .Values.app }}
{{- $app = dict "root" . "replicas" (atoi $replicas) "nodeImage" $image "dataDir" (get $env "HQL_DATA_DIR" | default "/data") }}
{{- include "hiqlite.app.read" $app }}
{{- end }}
{{- /* What a pod takes from other objects when it is created. A change starts a rolling update. */}}
{{- $readOnce := list ($account.annotations | default dict) }}
{{- if $createsAccount }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $accountName | quote }}
  labels: {app: {{ $name }}}
  {{- with $account.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ $key | quote }}: {{ include "hiqlite.text" (list (printf "serviceAccount.annotations.%s" $key) $value) | quote }}
    {{- end }}
  {{- end }}
---
{{- end }}
{{- if not .Values.existingSecret }}
{{- if $restarts }}
{{- /* Not secretRaft: a restarted pod knows only the new value, which the kubelets of the others may not have delivered yet. */}}
{{- $readOnce = concat $readOnce (list .Values.secretApi $previous) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  labels: {app: {{ $name }}}
stringData:
  HQL_SECRET_RAFT: {{ include "hiqlite.text" (list "secretRaft" .Values.secretRaft) | required "secretRaft: 16 random characters or more, or name an existingSecret" | quote }}
  HQL_SECRET_API: {{ include "hiqlite.text" (list "secretApi" .Values.secretApi) | required "secretApi: 16 random characters or more, or name an existingSecret" | quote }}
{{- with $previous }}
data:  # a key that is removed from stringData would stay in the Secret
  {{- range $variable, $value := . }}
  {{ $variable }}: {{ b64enc $value | quote }}
  {{- end }}
{{- end }}
---
{{- end }}
{{- if $app.port }}
{{- include "hiqlite.app.objects" $app }}
{{- end }}
{{- if $app.balances }}
{{- $readOnce = append $readOnce (include "hiqlite.app.haproxy" $app) }}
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
  {{- if $service.sessionAffinity }}
  sessionAffinity: {{ $affinity }}
  {{- end }}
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
      annotations: {checksum/credentials: {{ toJson $readOnce | sha256sum | quote }}}
    spec:
      {{- with $accountName }}
      serviceAccountName: {{ quote . }}
      serviceAccount: {{ quote . }}  # the API server fills in this alias, and would restore a removed name from it
      {{- end }}
      terminationGracePeriodSeconds: {{ $app.terminationGracePeriodSeconds | default 60 }}
      enableServiceLinks: false  # a service named hql would add HQL_PORT and others, and the node would warn of them
      securityContext:
        runAsNonRoot: true
        runAsUser: {{ $app.runAsUser | default 999 }}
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
        {{- if $app }}
        {{- include "hiqlite.app.container" $app | nindent 8 }}
      initContainers:
        {{- include "hiqlite.app.helpers" $app | nindent 8 }}
        {{- end }}
        - name: hiqlite
          {{- if $app }}
          restartPolicy: Always  # a sidecar: it starts before the application, and stops after it
          {{- end }}
          image: {{ quote $image }}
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
            {{- if $reloaded }}
            - {name: environment, mountPath: /etc/hiqlite-environment, readOnly: true}
            {{- end }}
            {{- range $folder, $_ := .Values.secretMounts }}
            - {name: secret-{{ $folder }}, mountPath: /etc/hiqlite/{{ $folder }}, readOnly: true}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        {{- with $reloaded }}
        - name: environment
          secret: {secretName: {{ $secret | quote }}, defaultMode: 288, optional: true, items: {{ toJson . }}}
        {{- end }}
        {{- if $app }}
        {{- include "hiqlite.app.volumes" $app | nindent 8 }}
        {{- end }}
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
