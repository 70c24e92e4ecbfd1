{{- include "kuberay-advisor.resolve" . }}
{{- if .Values.watcher.enabled }}
{{- $watcher := .Values.watcher }}
{{- $login := include "kuberay-advisor.watcherLogin" . | fromJson }}
{{- $secure := include "kuberay-advisor.secureMetrics" . | fromJson }}
{{- $authority := dict }}
{{- with $secure.ca }}
{{- $authority = dict "name" "operator-ca" "kind" "configMap" "from" .existingConfigMap "items" (list (dict "key" .key "path" "ca.crt")) }}
{{- end }}
{{- $files := compact (list $login $authority) }}
{{- $common := dict "root" . "component" "watcher" "part" $watcher "port" "metrics" "recreate" "true" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "kuberay-advisor.componentName" (list . "watcher") }}
  namespace: {{ include "kuberay-advisor.namespace" . }}
  {{- include "kuberay-advisor.metadata" (dict "root" . "component" "watcher" "labels" $watcher.labels "annotations" $watcher.annotations) | nindent 2 }}
spec:
  {{- include "kuberay-advisor.deployment" $common | nindent 2 }}
  template:
    metadata:
      {{- include "kuberay-advisor.podMetadata" $common | nindent 6 }}
    spec:
      {{- include "kuberay-advisor.podSpec" $common | nindent 6 }}
      containers:
        - name: watcher
          args:
            - sidecar
            - --listen={{ ternary (printf "[%s]" $watcher.listenAddress) $watcher.listenAddress (contains ":" $watcher.listenAddress) }}:{{ $watcher.port }}
            {{- with $login }}
            - --login-token-file={{ include "kuberay-advisor.secrets" $ }}/{{ .name }}/token
            {{- end }}
            - --operator-metrics={{ include "kuberay-advisor.operatorMetrics" . }}
            {{- with $secure }}
            - --operator-token-file=/var/run/secrets/kubernetes.io/serviceaccount/token
            - --operator-ca-file={{ include "kuberay-advisor.secrets" $ }}/{{ $authority.name }}/ca.crt
            - --operator-server-name={{ .serverName }}
            {{- end }}
            {{- if and (not .Values.operator.metricsUrl) (or $watcher.log.enabled (include "kuberay-advisor.watches" .)) }}
            - --scrape-pods
            {{- end }}
            - --operator-cpu-limit={{ .Values.operator.cpuLimit }}
            - --scrape-interval={{ $watcher.scrapeInterval }}
            {{- if $watcher.log.enabled }}
            - --log-pod={{ include "kuberay-advisor.operatorNamespace" . }}/{{ include "kuberay-advisor.operatorSelector" . }}
            {{- else if include "kuberay-advisor.watches" . }}
            - --operator-pod={{ include "kuberay-advisor.operatorNamespace" . }}/{{ include "kuberay-advisor.operatorSelector" . }}
            {{- end }}
            {{- if include "kuberay-advisor.watches" . }}
            {{- range .Values.operator.watchNamespaces }}
            - --namespace={{ . }}
            {{- end }}
            {{- if $watcher.rayLogs.enabled }}
            - --ray-logs
            {{- end }}
            {{- else }}
            - --no-watch
            {{- end }}
            {{- if $watcher.apiServerMetrics.enabled }}
            - --api-server-metrics
            {{- end }}
            {{- if $watcher.webhookConfigurations.enabled }}
            - --webhook-configurations
            {{- end }}
            - --qps={{ $watcher.qps }}
            - --burst={{ $watcher.burst }}
            - --keys={{ $watcher.keys }}
            - --max-series={{ $watcher.maxSeries }}
            - --cpu-budget={{ $watcher.cpuBudget }}
            {{- range $key, $flag := dict "delay" "objective-delay" "seconds_per_pod" "objective-per-pod" }}
            {{- if hasKey (dig "objective" dict $.Values.serve.config) $key }}
            - {{ printf "--%s=%v" $flag (index $.Values.serve.config.objective $key) | quote }}
            {{- end }}
            {{- end }}
            {{- /* The watcher needs time to free memory, so it must begin by two thirds of the container's limit, as with inject. */}}
            {{- $container := include "kuberay-advisor.mebibytes" ((($watcher.resources).limits).memory | default 0) | int }}
            - --memory-limit={{ if $container }}{{ min $watcher.memoryLimit (max 32 (div (mul $container 2) 3)) }}{{ else }}{{ $watcher.memoryLimit }}{{ end }}
            {{- with $watcher.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- include "kuberay-advisor.container" $common | nindent 10 }}
          volumeMounts:
            - name: tmp
              mountPath: /tmp
            {{- range $files }}
            {{- include "kuberay-advisor.fileMount" . | nindent 12 }}
            {{- end }}
            {{- with $watcher.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with $watcher.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        - name: tmp
          emptyDir:
            sizeLimit: {{ .Values.tmpSizeLimit }}
        {{- range $files }}
        {{- include "kuberay-advisor.fileVolume" . | nindent 8 }}
        {{- end }}
        {{- with $watcher.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
