{{- $name := .Release.Name }}
{{- $secret := .Values.existingSecret | default (printf "%s-secrets" $name) }}
{{- $nodes := list }}
{{- range $i := until (int .Values.replicas) }}
{{- $host := printf "%s-%d.%s" $name $i $name }}
{{- $nodes = append $nodes (printf "%d %s:8100 %s:8200" (add $i 1) $host $host) }}
{{- end }}
{{- if not .Values.existingSecret }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  labels: {app: {{ $name }}}
stringData:
  HQL_SECRET_RAFT: {{ required "secretRaft: 16 random characters or more, or name an existingSecret" .Values.secretRaft | quote }}
  HQL_SECRET_API: {{ required "secretApi: 16 random characters or more, or name an existingSecret" .Values.secretApi | quote }}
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
  replicas: {{ .Values.replicas }}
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
      securityContext: {runAsNonRoot: true, runAsUser: 999, fsGroup: 999, seccompProfile: {type: RuntimeDefault}}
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
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - {name: HQL_NODE_ID_FROM, value: k8s}
            - {name: HQL_NODES, value: {{ join "," $nodes | quote }}}
            - {name: HQL_LISTEN_ADDR_RAFT, value: "0.0.0.0:8100"}
            - {name: HQL_LISTEN_ADDR_API, value: "0.0.0.0:8200"}
            {{- range $key, $value := .Values.config }}
            - {name: {{ $key }}, value: {{ $value | quote }}}
            {{- end }}
          envFrom:
            - secretRef: {name: {{ $secret }}}
          ports:
            - {name: raft, containerPort: 8100}
            - {name: api, containerPort: 8200}
          startupProbe:
            httpGet: {path: /ping, port: api}
            failureThreshold: 120
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /ping, port: api}
          readinessProbe:
            httpGet: {path: /ready, port: api}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
