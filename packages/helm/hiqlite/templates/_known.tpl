{{- /* Refuses a value that the chart would ignore. Takes (list PREFIX MAP KEYS); PREFIX is for the error. */}}
{{- define "hiqlite.known" }}
{{- $prefix := index . 0 }}
{{- $keys := index . 2 }}
{{- range $key, $_ := index . 1 }}
{{- if not (has $key $keys) }}
{{- fail (printf "%s%s: the chart has no such value; it has %s" $prefix $key (join ", " $keys)) }}
{{- end }}
{{- end }}
{{- end }}
