{{/*
`helm upgrade --reuse-values` keeps an older chart's values instead of this chart's defaults. So the templates must
either accept that a new value is missing, or list it here.
*/}}
{{- define "quorate.checkValues" -}}
{{- if not (and .Values.upgradeCheck .Values.image.repository .Values.cluster.plainPort) }}
{{- fail "upgradeCheck, image.repository or cluster.plainPort is missing; use --reset-then-reuse-values instead of --reuse-values" }}
{{- end }}
{{- end }}

{{/*
The name of the Service and the workload. Kubernetes appends a hash to it in a label of 63 characters.
A subchart shares its release with others, so it adds its alias, which Helm puts in .Chart.Name.
*/}}
{{- define "quorate.name" -}}
{{- include "quorate.checkValues" . }}
{{- $default := .Chart.IsRoot | ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) }}
{{- $name := .Values.fullnameOverride | default $default }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,46}[a-z0-9])?$" $name) }}
{{- fail (printf "%q cannot name a Service; set fullnameOverride to at most 48 lower-case letters, digits and hyphens, beginning with a letter" $name) }}
{{- end }}
{{- $name }}
{{- end }}

{{/* The DNS name of the clients' Service. */}}
{{- define "quorate.host" -}}
{{ include "quorate.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The DNS domain in which each member's pod has a name. */}}
{{- define "quorate.membersDomain" -}}
{{ include "quorate.name" . }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "quorate.publicUrl" -}}
{{- $ingress := .Values.discovery.ingress }}
{{- if .Values.discovery.publicUrl }}
{{- .Values.discovery.publicUrl }}
{{- else if $ingress.enabled }}
{{- empty $ingress.tlsSecret | ternary "http" "https" }}://{{ $ingress.host }}
{{- else -}}
http://{{ include "quorate.host" . }}:8087
{{- end }}
{{- end }}

{{/* The labels of all the release's objects, except the pods of its hooks. */}}
{{- define "quorate.releaseLabels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The labels of the pods that serve. */}}
{{- define "quorate.selectorLabels" -}}
{{ include "quorate.releaseLabels" . }}
app.kubernetes.io/component: {{ .Values.mode }}
{{- end }}

{{/* The pods of hooks lack the members' selector labels, because the members' anti-affinity could keep them off every node. */}}
{{- define "quorate.hookLabels" -}}
quorate/hook-of: {{ include "quorate.name" . }}
{{- end }}

{{- define "quorate.versionLabels" -}}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The chart's own labels win over commonLabels, because its selectors depend on them. */}}
{{- define "quorate.metadata" -}}
{{- $release := include "quorate.releaseLabels" . | fromYaml }}
{{- $version := include "quorate.versionLabels" . | fromYaml -}}
namespace: {{ .Release.Namespace | quote }}
labels: {{- merge $release $version (.Values.commonLabels | default dict) | toYaml | nindent 2 }}
{{- end }}

{{/* Takes a list of the chart's context and a `persistence` value. As in Bitnami's charts, the class "-" means none. */}}
{{- define "quorate.volumeClaimTemplates" -}}
{{- $global := (first .).Values.global | default dict }}
{{- $persistence := last . -}}
volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: { name: data }
    spec:
      accessModes: [ReadWriteOnce]
      {{- with coalesce $persistence.storageClass $global.storageClass $global.defaultStorageClass }}
      storageClassName: {{ eq . "-" | ternary "" . | quote }}
      {{- end }}
      resources:
        requests: { storage: {{ $persistence.size }} }
{{- end }}
