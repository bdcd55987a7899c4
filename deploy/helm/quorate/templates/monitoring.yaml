{{- if .Values.podMonitor.enabled }}
{{- $name := include "quorate.name" . }}
{{- $isCluster := eq .Values.mode "cluster" }}
{{- $metadata := mergeOverwrite (include "quorate.metadata" . | fromYaml) (dict "name" $name "labels" (.Values.podMonitor.labels | default dict)) }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- toYaml $metadata | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "quorate.selectorLabels" . | nindent 6 }}
  # The alerts and the dashboard expect these job names.
  podMetricsEndpoints:
    {{- range $port, $job := $isCluster | ternary (dict "metrics" "etcd" "status" "agents") (dict "http" "quorate") }}
    - port: {{ $port }}
      {{- with $.Values.podMonitor.authorization }}
      authorization: {{ toJson . }}
      {{- end }}
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ $job }} }
        - { action: replace, targetLabel: service, replacement: {{ $name }} }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
    {{- end }}
{{- if .Values.podMonitor.alerts }}
{{- $groups := $isCluster | ternary (list "etcd" "quorate-agent") (list "quorate" "quorate-store") }}
{{- /* Limit each metric in a rule to this release, because one Prometheus may watch several, and Kubernetes' own etcd. */}}
{{- $metric := `\b(up|(?:endpoint|etcd|os|quorate)_\w+)\b(?:\{([^}]*)\})?` }}
{{- $ownMetric := printf `${1}{namespace=%q,service=%q,${2}}` .Release.Namespace $name }}
{{- $labels := dict "namespace" .Release.Namespace "service" $name }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- toYaml $metadata | nindent 2 }}
spec:
  groups:
    {{- range (.Files.Get "files/alerts.yml" | fromYaml).groups | required "files/alerts.yml must be a link to, or a copy of, deploy/prometheus/alerts.yml" }}
    {{- if has .name $groups }}
    - name: {{ .name }}
      rules:
        {{- range .rules }}
        {{- $rule := merge (dict "expr" (regexReplaceAll $metric .expr $ownMetric)) . (dict "labels" $labels) }}
        {{- list $rule | toYaml | nindent 8 }}
        {{- end }}
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}
