{{/* The seconds of a duration such as 90s, 1h30m or "5 minutes". Takes the name of the value, and the value. */}}
{{- define "kuberay-advisor.seconds" -}}
{{- $text := last . | toString | lower | nospace }}
{{- $pattern := "[0-9]*[.]?[0-9]+(ms|milli|[smhdw])[a-z]*" }}
{{- if not (regexMatch (printf "^(%s)+$" $pattern) $text) }}
{{- fail (printf "%s: %q is no duration; write it as 30s, 5m or 1h30m" (first .) (last . | toString)) }}
{{- end }}
{{- $units := dict "ms" 0.001 "milli" 0.001 "s" 1 "m" 60 "h" 3600 "d" 86400 "w" 604800 }}
{{- $seconds := 0.0 }}
{{- range regexFindAll $pattern $text -1 }}
{{- $seconds = addf $seconds (mulf (regexFind "[0-9.]+" .) (get $units (regexFind "ms|milli|[smhdw]" .))) }}
{{- end }}
{{- $seconds }}
{{- end }}
