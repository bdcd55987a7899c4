{{- if and (eq .Values.mode "discovery") .Values.discovery.dns.enabled }}
# DNS has its own Service, so that you can expose it while HTTP stays behind an Ingress.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "quorate.name" . }}-dns
  {{- include "quorate.metadata" . | nindent 2 }}
  annotations: {{ toJson .Values.discovery.dns.service.annotations }}
spec:
  type: {{ .Values.discovery.dns.service.type }}
  selector: {{- include "quorate.selectorLabels" . | nindent 4 }}
  ports:
    - { name: dns, port: 53, targetPort: dns, protocol: UDP }
    - { name: dns-tcp, port: 53, targetPort: dns-tcp, protocol: TCP }
{{- end }}
