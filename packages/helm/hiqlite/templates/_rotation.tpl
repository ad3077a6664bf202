{{- /*
Refuses a new secret_raft that the running pods would not see, unless the new pods have the old one as their previous secret.
The running pods would refuse the first new pod, and the rollout would stall.
Takes (list ROOT SECRET ENV): the name of the Secret and the variables of the new pods. `lookup` finds nothing under `helm template`.
An unfinished rollout is not checked, so that it can be undone.
*/}}
{{- define "hiqlite.checkRotation" }}
{{- $root := index . 0 }}
{{- $secret := index . 1 }}
{{- $env := index . 2 }}
{{- $namespace := $root.Release.Namespace }}
{{- $live := lookup "apps/v1" "StatefulSet" $namespace $root.Release.Name }}
{{- if and (gt (int (dig "spec" "replicas" 0 $live)) 1) (eq (dig "status" "currentRevision" "" $live) (dig "status" "updateRevision" "" $live)) }}
{{- range concat $live.spec.template.spec.containers (dig "initContainers" list $live.spec.template.spec) }}
{{- if and (eq .name "hiqlite") .envFrom }}
{{- $liveSecret := dig "secretRef" "name" $secret (first .envFrom) }}
{{- $old := lookup "v1" "Secret" $namespace $liveSecret | dig "data" "HQL_SECRET_RAFT" "" | b64dec }}
{{- $liveEnv := dict }}
{{- range .env }}
{{- $_ := set $liveEnv .name .value }}
{{- end }}
{{- $old = get $liveEnv "HQL_SECRET_RAFT" | default $old }}
{{- $new := include "hiqlite.text" (list "secretRaft" $root.Values.secretRaft) }}
{{- $source := "secretRaft" }}
{{- if hasKey $env "HQL_SECRET_RAFT" }}
{{- $new = get $env "HQL_SECRET_RAFT" }}
{{- $source = "config.HQL_SECRET_RAFT" }}
{{- else if $root.Values.existingSecret }}
{{- $new = lookup "v1" "Secret" $namespace $secret | dig "data" "HQL_SECRET_RAFT" "" | b64dec }}
{{- $source = printf "existingSecret %q" $secret }}
{{- end }}
{{- $previous := include "hiqlite.text" (list "secretRaftPrevious" $root.Values.secretRaftPrevious) }}
{{- if $root.Values.existingSecret }}
{{- $previous = lookup "v1" "Secret" $namespace $secret | dig "data" "HQL_SECRET_RAFT_PREVIOUS" "" | b64dec }}
{{- end }}
{{- $previous = get $env "HQL_SECRET_RAFT_PREVIOUS" | default $previous }}
{{- $reloads := and (hasKey $liveEnv "HQL_SECRETS_DIR") (not (hasKey $liveEnv "HQL_SECRET_RAFT")) }}
{{- /* A pod of an earlier chart has a hook that restarts its node instead. */}}
{{- $seen := and (or $reloads (dig "lifecycle" "postStart" "" .)) (eq $liveSecret $secret) (not (hasKey $env "HQL_SECRET_RAFT")) }}
{{- if and $old $new (ne $old $new) (ne $old $previous) (not $seen) }}
{{- fail (printf "%s: the running pods would not see this new Raft secret, and would refuse the next pod that starts. Give the old value too, as secretRaftPrevious or as HQL_SECRET_RAFT_PREVIOUS in the Secret; or set restartOnSecretChange=false, and delete all pods after the upgrade" $source) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
