{{/* The name of the Service and the workload. Kubernetes appends a hash to it in a label of 63 characters. */}}
{{- define "quorate.name" -}}
{{- $name := .Values.fullnameOverride | default .Release.Name }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,46}[a-z0-9])?$" $name) }}
{{- fail (printf "%q cannot name a Service; set fullnameOverride to at most 48 letters, digits and hyphens, beginning with a letter" $name) }}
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

{{/* The labels of all the release's pods, including its hooks. */}}
{{- define "quorate.releaseLabels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The labels of the pods that serve. */}}
{{- define "quorate.selectorLabels" -}}
{{ include "quorate.releaseLabels" . }}
app.kubernetes.io/component: {{ .Values.mode }}
{{- end }}

{{- define "quorate.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "quorate.releaseLabels" . | nindent 2 }}
  app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
  helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end }}

{{- define "quorate.volumeClaimTemplates" -}}
volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: { name: data }
    spec:
      accessModes: [ReadWriteOnce]
      {{- with .storageClass }}
      storageClassName: {{ quote . }}
      {{- end }}
      resources:
        requests: { storage: {{ .size }} }
{{- end }}
