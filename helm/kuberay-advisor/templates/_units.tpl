{{/* The seconds of a duration such as 90s or 1h30m; the schema admits no other form. */}}
{{- define "kuberay-advisor.seconds" -}}
{{- $units := dict "ms" 0.001 "s" 1 "m" 60 "h" 3600 "d" 86400 "w" 604800 "y" 31536000 }}
{{- $seconds := 0.0 }}
{{- range regexFindAll "[0-9.]+[a-z]+" . -1 }}
{{- $seconds = addf $seconds (mulf (regexFind "[0-9.]+" .) (get $units (regexFind "[a-z]+" .))) }}
{{- end }}
{{- $seconds }}
{{- end }}

{{/*
The whole MiB of a quantity of Kubernetes, such as 256M, 0.25Gi, 129e6 or a number of bytes (apimachinery, pkg/api/resource/quantity.go);
the schema admits no other form.
*/}}
{{- define "kuberay-advisor.mebibytes" -}}
{{- $factors := dict "" 1 "n" 1e-9 "u" 1e-6 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 }}
{{- $binary := 1.0 }}
{{- range list "Ki" "Mi" "Gi" "Ti" "Pi" "Ei" }}
{{- $binary = mulf $binary 1024 }}
{{- $_ := set $factors . $binary }}
{{- end }}
{{- $suffix := regexFind "[A-Za-z]*$" (toString .) }}
{{- divf (mulf (trimSuffix $suffix (toString .) | float64) (get $factors $suffix)) 1048576 | floor | int64 }}
{{- end }}
