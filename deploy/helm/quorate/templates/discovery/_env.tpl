{{- define "quorate.discoveryEnv" -}}
{{- $discovery := .Values.discovery -}}
- name: QUORATE_LISTEN_HTTP
  value: http://0.0.0.0:8087
{{- if $discovery.dns.enabled }}
- name: QUORATE_LISTEN_DNS
  value: 0.0.0.0:8053
{{- end }}
- name: QUORATE_DNS_ZONE
  value: {{ quote $discovery.dns.zone }}
- name: QUORATE_PUBLIC_URL
  value: {{ include "quorate.publicUrl" . | quote }}
{{- with $discovery.store.endpoints }}
- name: QUORATE_STORE
  value: etcd
- name: QUORATE_STORE_ENDPOINTS
  value: {{ join "," . | quote }}
{{- end }}
- name: QUORATE_DATA_DIR
  value: /var/lib/quorate/discovery
{{- if $discovery.store.existingSecret }}
- name: QUORATE_STORE_CACERT
  value: /etc/quorate/store/ca.pem
- name: QUORATE_STORE_CERT
  value: /etc/quorate/store/cert.pem
- name: QUORATE_STORE_KEY
  value: /etc/quorate/store/key.pem
{{- end }}
{{- end }}
