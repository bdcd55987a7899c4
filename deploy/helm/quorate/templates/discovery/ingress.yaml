{{- $ingress := .Values.discovery.ingress }}
{{- if and (eq .Values.mode "discovery") $ingress.enabled }}
{{- $host := $ingress.host | required "an Ingress needs discovery.ingress.host, such as discovery.example.com" }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "quorate.name" . }}
  {{- include "quorate.metadata" . | nindent 2 }}
  annotations: {{ toJson $ingress.annotations }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls:
    - { hosts: [{{ quote $host }}], secretName: {{ quote . }} }
  {{- end }}
  rules:
    - host: {{ quote $host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ include "quorate.name" . }}
                port: { name: http }
{{- end }}
