{{- /*
Checks the values under `app`, and adds them with their defaults to the dictionary that it takes. It prints nothing.
That dictionary has `root`, `replicas`, `nodeImage` and `dataDir`. _app.tpl renders it.
*/}}
{{- define "hiqlite.app.read" }}
{{- $app := . }}
{{- $given := .root.Values.app }}
{{- $asInPod := list "imagePullPolicy" "workingDir" "envFrom" "resources" "startupProbe" "livenessProbe" "readinessProbe" }}
{{- $own := list "image" "command" "db" "port" "env" "init" "initExclusive" "singleton" "functions" "options" "runAsUser" "volumes" "volumeMounts" "readyPort" "stopDelaySeconds" "terminationGracePeriodSeconds" "service" "balancer" }}
{{- include "hiqlite.known" (list "app." $given (concat $own $asInPod)) }}
{{- $service := $given.service | default dict }}
{{- $balancer := $given.balancer | default dict }}
{{- include "hiqlite.known" (list "app.service." $service (list "type" "port" "annotations")) }}
{{- include "hiqlite.known" (list "app.balancer." $balancer (list "image" "port" "clusterDomain")) }}
{{- if semverCompare "<1.30-0" .root.Capabilities.KubeVersion.Version }}
{{- fail (printf "app: needs Kubernetes 1.30 or later, for sidecars and the sleep hook, and this is %s. For `helm template`, give --kube-version" .root.Capabilities.KubeVersion.Version) }}
{{- end }}
{{- $_ := set $app "image" (include "hiqlite.text" (list "app.image" $given.image) | required "app.image: name the image of your application") }}
{{- if not (and $given.command (kindIs "slice" $given.command)) }}
{{- fail "app.command: expected a list with the program and its arguments; the launcher replaces the ENTRYPOINT and CMD of the image" }}
{{- end }}
{{- if not $given.db }}
{{- fail "app.db: name the SQLite file that the program opens, or give a list" }}
{{- end }}
{{- if and $given.options (not (kindIs "slice" $given.options)) }}
{{- fail "app.options: expected a list of options of hiqlite run, such as [--consistency, local]" }}
{{- end }}
{{- if and $given.env (not (kindIs "map" $given.env)) }}
{{- fail "app.env: expected a map of name to value" }}
{{- end }}
{{- if and $given.init (not (kindIs "string" $given.init)) }}
{{- fail "app.init: expected one shell command, as text" }}
{{- end }}

{{- /* Each row: the key in $app, the name for errors, the given value, its default, its minimum and its maximum. */}}
{{- range list
  (list "port" "app.port" $given.port "" 1 65535)
  (list "readyPort" "app.readyPort" $given.readyPort "8300" 1024 65535)
  (list "balancerPort" "app.balancer.port" $balancer.port "8301" 1024 65535)
  (list "servicePort" "app.service.port" $service.port "80" 1 65535)
  (list "runAsUser" "app.runAsUser" $given.runAsUser "999" 0 2147483647)
  (list "stopDelaySeconds" "app.stopDelaySeconds" $given.stopDelaySeconds "5" 0 86400)
  (list "terminationGracePeriodSeconds" "app.terminationGracePeriodSeconds" $given.terminationGracePeriodSeconds "90" 1 86400) }}
{{- $text := include "hiqlite.text" (list (index . 1) (index . 2)) | default (index . 3) }}
{{- if and $text (or (not (regexMatch "^[0-9]{1,10}$" $text)) (lt (atoi $text) (index . 4)) (gt (atoi $text) (index . 5))) }}
{{- fail (printf "%s: %q is not a whole number from %d to %d" (index . 1) $text (index . 4) (index . 5)) }}
{{- end }}
{{- $_ := set $app (first .) (atoi $text) }}
{{- end }}
{{- if ge $app.stopDelaySeconds $app.terminationGracePeriodSeconds }}
{{- fail "app.stopDelaySeconds: it leaves no time for the stop; raise app.terminationGracePeriodSeconds" }}
{{- end }}
{{- $_ := set $app "singleton" (eq (include "hiqlite.boolean" (list "app.singleton" $given.singleton)) "true") }}
{{- $_ := set $app "balances" (and $app.singleton (gt $app.port 0)) }}
{{- $ports := concat (list 8100 8200 $app.readyPort $app.port) (ternary (list $app.balancerPort) list $app.balances) }}
{{- if ne (len $ports) (len (uniq $ports)) }}
{{- fail (printf "app.port: the containers of a pod share their ports, and %v has one twice. The node has 8100 and 8200; change app.port, app.readyPort or app.balancer.port" $ports) }}
{{- end }}
{{- if and $service (not $app.port) }}
{{- fail "app.service: there is a Service only with app.port" }}
{{- end }}
{{- if and $balancer (not $app.balances) }}
{{- fail "app.balancer: there is a balancer only with app.singleton and app.port" }}
{{- end }}
{{- range list "startupProbe" "livenessProbe" "readinessProbe" }}
{{- if and $app.singleton (get $given .) }}
{{- fail (printf "app.%s: with app.singleton the program runs in one pod, so the others would fail this probe; remove it" .) }}
{{- end }}
{{- end }}
{{- $_ := set $app "serviceType" ($service.type | default "ClusterIP") }}
{{- if not (has $app.serviceType (list "ClusterIP" "NodePort" "LoadBalancer")) }}
{{- fail (printf "app.service.type: %q is none of ClusterIP, NodePort and LoadBalancer" $app.serviceType) }}
{{- end }}
{{- $_ := set $app "serviceAnnotations" $service.annotations }}
{{- $_ := set $app "balancerImage" ($balancer.image | default "haproxy:3.2") }}
{{- $_ := set $app "clusterDomain" ($balancer.clusterDomain | default "cluster.local") }}
{{- $_ := set $app "asInPod" dict }}
{{- range $key := $asInPod }}
{{- with get $given $key }}
{{- $_ := set $app.asInPod $key . }}
{{- end }}
{{- end }}

{{- $words := list "/opt/hiqlite/bin/hiqlite" "run" "--attach" "--data-dir" .dataDir "--ready-addr" (printf "[::]:%d" $app.readyPort) }}
{{- if $app.port }}
{{- $words = concat $words (list "--program-port" (toString $app.port)) }}
{{- end }}
{{- range ternary $given.db (list $given.db) (kindIs "slice" $given.db) }}
{{- $words = concat $words (list "--db" (include "hiqlite.text" (list "app.db" .))) }}
{{- end }}
{{- if ne (include "hiqlite.boolean" (list "app.functions" $given.functions)) "true" }}
{{- $words = append $words "--no-functions" }}
{{- end }}
{{- $exclusive := ne (include "hiqlite.boolean" (list "app.initExclusive" $given.initExclusive)) "false" }}
{{- with $given.init }}
{{- /* The kubelet would expand $(NAME) and $$, which are the shell's here. */}}
{{- $words = concat $words (list "--init" (replace "$" "$$" .)) (ternary (list "--init-exclusive") list $exclusive) }}
{{- end }}
{{- if $app.singleton }}
{{- $words = concat $words (list "--singleton" .root.Release.Name) }}
{{- end }}
{{- range $given.options }}
{{- $words = append $words (include "hiqlite.text" (list "app.options" .)) }}
{{- end }}
{{- $words = append $words "--" }}
{{- range $given.command }}
{{- $words = append $words (include "hiqlite.text" (list "app.command" .)) }}
{{- end }}
{{- $_ := set $app "command" $words }}
{{- end }}
