{{- define "quorate.joinUrlEnv" -}}
- name: QUORATE_JOIN_URL
  valueFrom:
    secretKeyRef:
      name: {{ .Values.cluster.existingSecret | required "set cluster.existingSecret to a Secret with the key QUORATE_JOIN_URL; `helm get notes` of the discovery service shows how to create it" | quote }}
      key: QUORATE_JOIN_URL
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
  value: https://0.0.0.0:2379
- name: ETCD_LISTEN_METRICS_URLS
  value: http://0.0.0.0:2381
- name: QUORATE_LISTEN_STATUS
  value: 0.0.0.0:2385
- name: QUORATE_DISCOVERY_FALLBACK
  value: wait
- name: QUORATE_TLS_SAN
  value: {{ concat $serviceNames .Values.cluster.tlsSan | join "," | quote }}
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
