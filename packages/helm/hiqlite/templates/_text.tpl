{{- /*
A value as the text that was written. Takes (list NAME VALUE); NAME is for errors. A list becomes its items with commas between them.
Helm reads every number of a values file as a float, which prints as 1.073741824e+09. Digits that a float has lost cannot be restored: 1.10 is 1.1.
*/}}
{{- define "hiqlite.text" }}
{{- $name := index . 0 }}
{{- $value := index . 1 }}
{{- if kindIs "float64" $value }}
{{- if or (ne $value (floor $value)) (ge $value 9007199254740992.0) (le $value -9007199254740992.0) }}
{{- fail (printf "%s: YAML may change the digits of a number with a fraction, or of a very long one; put it in quotes" $name) }}
{{- end }}
{{- int64 $value }}
{{- else if kindIs "slice" $value }}
{{- range $i, $item := $value }}{{ if $i }},{{ end }}{{ include "hiqlite.text" (list $name $item) }}{{ end }}
{{- else if kindIs "map" $value }}
{{- fail (printf "%s: expected a string, a number, a boolean or a list" $name) }}
{{- else if not (kindIs "invalid" $value) }}
{{- $value }}
{{- end }}
{{- end }}

{{- /* "true", "false", or nothing for an absent value. Takes (list NAME VALUE). A template's `if` would take the string "false" for true. */}}
{{- define "hiqlite.boolean" }}
{{- $text := include "hiqlite.text" . }}
{{- if not (has $text (list "true" "false" "")) }}
{{- fail (printf "%s: %q is neither true nor false" (first .) $text) }}
{{- end }}
{{- $text }}
{{- end }}
