{{/* The part of a pod's spec that the hooks share with the pods that serve. */}}
{{- define "quorate.podSpec" -}}
automountServiceAccountToken: false
# Kubernetes would add variables such as ETCD_PORT for each Service, which look like settings.
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
{{- if $value }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{- define "quorate.podMetadata" -}}
labels: {{- merge (include "quorate.selectorLabels" . | fromYaml) .Values.podLabels | toYaml | nindent 2 }}
{{- with .Values.podAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "quorate.placement" -}}
{{- $selector := dict "matchLabels" (include "quorate.selectorLabels" . | fromYaml) -}}
topologySpreadConstraints:
  {{- range .Values.topologySpreadConstraints }}
  - {{ merge (dict) . (dict "labelSelector" $selector) | toJson }}
  {{- end }}
{{- with .Values.affinity }}
affinity: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "quorate.container" -}}
{{- $name := eq .Values.mode "cluster" | ternary "quorate-etcd" "quorate" -}}
image: "{{ list .Values.image.registry $name | compact | join "/" }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{- define "quorate.hookResources" -}}
resources:
  requests: { cpu: 50m, memory: 128Mi }
  limits: { cpu: "1", memory: 512Mi }
{{- end }}

{{/*
Renders a container's `env`, given a list of the chart's variables (as YAML) and the user's (as a map).
All settings are variables instead of flags, so that the commands which `kubectl exec` runs see them too.
*/}}
{{- define "quorate.env" -}}
{{- $own := first . | fromYamlArray }}
{{- $given := last . }}
{{- range $own }}
{{- if hasKey $given .name }}
{{- fail (printf "the chart sets %s itself; remove it from env, and see `helm show values` for the values that you can set" .name) }}
{{- end }}
{{- end }}
{{- toYaml $own }}
{{- range $name, $value := $given }}
{{- if not (kindIs "invalid" $value) }}
- name: {{ quote $name }}
  {{- /* Without toJson, a large number would be printed with an exponent. */}}
  value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
{{- end }}
{{- end }}
{{- end }}
