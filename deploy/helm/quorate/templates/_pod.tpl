{{/* The part of a pod's spec that the hooks share with the pods that serve. */}}
{{- define "quorate.podSpec" -}}
automountServiceAccountToken: false
# Kubernetes would add variables such as ETCD_PORT for each Service, which look like settings.
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- /* Other charts list their pull secrets either as names or as objects. */}}
{{- $pullSecrets := list }}
{{- range concat ((.Values.global).imagePullSecrets | default list) (.Values.imagePullSecrets | default list) }}
{{- $pullSecrets = append $pullSecrets (kindIs "string" . | ternary (dict "name" .) .) }}
{{- end }}
{{- $optional := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- range $key, $value := set $optional "imagePullSecrets" (uniq $pullSecrets) }}
{{- if $value }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{- define "quorate.podMetadata" -}}
{{- $own := include "quorate.selectorLabels" . | fromYaml -}}
labels: {{- merge $own (.Values.podLabels | default dict) (.Values.commonLabels | default dict) | toYaml | nindent 2 }}
{{- with .Values.podAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Hooks get podAnnotations too, because those may keep a service mesh from adding a sidecar that never ends. */}}
{{- define "quorate.hookMetadata" -}}
{{- $own := include "quorate.hookLabels" . | fromYaml }}
{{- $common := omit (.Values.commonLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" -}}
labels: {{- merge $own $common | toYaml | nindent 2 }}
{{- with .Values.podAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The part of a pod's spec that hooks lack. A hook may run before its upgrade has created the ServiceAccount. */}}
{{- define "quorate.servingPodSpec" -}}
{{- $selector := dict "matchLabels" (include "quorate.selectorLabels" . | fromYaml) -}}
topologySpreadConstraints:
  {{- range .Values.topologySpreadConstraints }}
  - {{ merge (dict) . (dict "labelSelector" $selector) | toJson }}
  {{- end }}
{{- range $key, $value := pick .Values "affinity" "serviceAccountName" "initContainers" }}
{{- if $value }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{- define "quorate.container" -}}
{{- $registry := (.Values.global).imageRegistry | default .Values.image.registry | default "" | trimSuffix "/" -}}
image: "{{ list $registry .Values.image.repository | compact | join "/" }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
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
