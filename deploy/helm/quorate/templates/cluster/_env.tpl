{{/*
The key with which a Secret names its release. A copy of the Secret lacks the key of the release that uses the copy, so that
release's pods never start. They would otherwise join the original's cluster.
*/}}
{{- define "quorate.ownerKey" -}}
owner.{{ .Release.Namespace }}.{{ include "quorate.name" . }}
{{- end }}

{{- define "quorate.joinUrlEnv" -}}
{{- $secret := .Values.cluster.existingSecret | required "set cluster.existingSecret to a Secret with the key QUORATE_JOIN_URL; `helm get notes` of the discovery service shows how to create it" -}}
- name: QUORATE_JOIN_URL
  valueFrom:
    secretKeyRef: { name: {{ quote $secret }}, key: QUORATE_JOIN_URL }
- name: SECRET_OWNER
  valueFrom:
    secretKeyRef: { name: {{ quote $secret }}, key: {{ include "quorate.ownerKey" . }} }
{{- end }}

{{/* Is empty for false. */}}
{{- define "quorate.hasPlainPort" -}}
{{- if and (eq .Values.mode "cluster") .Values.cluster.plainPort.enabled }}true{{ end }}
{{- end }}

{{- define "quorate.clusterEnv" -}}
{{- $name := include "quorate.name" . }}
{{- $namespaced := printf "%s.%s" $name .Release.Namespace }}
{{- $serviceNames := list $name $namespaced (print $namespaced ".svc") (include "quorate.host" .) }}
{{- include "quorate.joinUrlEnv" . }}
- name: ETCD_NAME
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
- name: ETCD_DATA_DIR
  value: /var/lib/quorate/etcd
- name: ETCD_INITIAL_ADVERTISE_PEER_URLS
  value: https://$(ETCD_NAME).{{ include "quorate.membersDomain" . }}:2380
- name: ETCD_ADVERTISE_CLIENT_URLS
  value: https://$(ETCD_NAME).{{ include "quorate.membersDomain" . }}:2379
- name: ETCD_LISTEN_PEER_URLS
  value: https://0.0.0.0:2380
- name: ETCD_LISTEN_CLIENT_URLS
  value: https://0.0.0.0:2379{{ if include "quorate.hasPlainPort" . }},http://0.0.0.0:2378{{ end }}
- name: ETCD_LISTEN_METRICS_URLS
  value: http://0.0.0.0:2381
- name: QUORATE_LISTEN_STATUS
  value: 0.0.0.0:2385
- name: QUORATE_DISCOVERY_FALLBACK
  value: wait
- name: QUORATE_TLS_SAN
  value: {{ concat $serviceNames (.Values.cluster.tlsSan | default list) | join "," | quote }}
- name: QUORATE_BACKUP_TO
  value: {{ .Values.cluster.backup.to | default "/var/lib/quorate/backups" | quote }}
{{- end }}

{{/* The user's `env` overrides these. */}}
{{- define "quorate.clusterDefaults" -}}
QUORATE_WATCHDOG: 30s
{{- if not .Values.cluster.backup.to }}
QUORATE_BACKUP_KEEP: "6"
{{- end }}
{{- end }}
