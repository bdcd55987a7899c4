{{- if .Values.networkPolicy.enabled }}
# Outgoing connections stay open, because the chart cannot know the addresses of a bucket or a store.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "quorate.name" . }}
  {{- include "quorate.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "quorate.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The release's own pods and hooks may use every port.
    - from:
        - podSelector:
            matchLabels: {{- include "quorate.releaseLabels" . | nindent 14 }}
        - podSelector:
            matchLabels: {{- include "quorate.hookLabels" . | nindent 14 }}
    {{- if eq .Values.mode "cluster" }}
    - from: {{ toJson .Values.networkPolicy.clientsFrom }}
      ports: [{ port: 2379 }{{ if include "quorate.hasPlainPort" . }}, { port: 2378 }{{ end }}]
    - from: {{ toJson .Values.networkPolicy.metricsFrom }}
      ports: [{ port: 2381 }, { port: 2385 }]
    {{- else }}
    - from: {{ toJson .Values.networkPolicy.clientsFrom }}
      ports: [{ port: 8087 }, { port: 8053 }, { port: 8053, protocol: UDP }]
    {{- end }}
{{- end }}
