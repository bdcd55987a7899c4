{{- if eq .Values.mode "cluster" }}
{{- $cluster := .Values.cluster }}
{{- $env := merge (dict) .Values.env (include "quorate.clusterDefaults" . | fromYaml) }}
{{- $isMounted := false }}
{{- range .Values.extraVolumeMounts }}
{{- $isMounted = or $isMounted (hasPrefix (print (clean .mountPath) "/") (print $cluster.backup.to "/")) }}
{{- end }}
{{- if and (hasPrefix "/" $cluster.backup.to) (not $isMounted) }}
{{- fail (printf "cluster.backup.to is %s, which is on no volume; add one to extraVolumes and extraVolumeMounts" $cluster.backup.to) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "quorate.name" . }}
  {{- include "quorate.metadata" . | nindent 2 }}
spec:
  replicas: {{ $cluster.replicas }}
  serviceName: {{ include "quorate.name" . }}-members
  # Start all pods at once, because none of them becomes ready until a majority is running.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "quorate.selectorLabels" . | nindent 6 }}
  template:
    metadata: {{- include "quorate.podMetadata" . | nindent 6 }}
    spec:
      {{- include "quorate.podSpec" . | nindent 6 }}
      {{- include "quorate.servingPodSpec" . | nindent 6 }}
      terminationGracePeriodSeconds: 90
      containers:
        - name: etcd
          {{- include "quorate.container" . | nindent 10 }}
          args: [join, --, etcd]
          env: {{- include "quorate.env" (list (include "quorate.clusterEnv" .) $env) | nindent 12 }}
          envFrom:
            # While the join URL is being replaced, its Secret has a second key.
            {{- range list $cluster.existingSecret $cluster.backup.existingSecret | compact }}
            - secretRef: { name: {{ quote . }} }
            {{- end }}
            {{- range .Values.extraEnvFrom }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - { name: client, containerPort: 2379 }
            {{- if include "quorate.hasPlainPort" . }}
            - { name: plain, containerPort: 2378 }
            {{- end }}
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 }
            - { name: agent, containerPort: 2384 }
            - { name: status, containerPort: 2385 }
          # etcd does not run while its pod waits for a vacancy or takes part in a recovery, and a restart would
          # interrupt both. So these two probes only check the agent, whose watchdog restarts an etcd that hangs.
          startupProbe:
            tcpSocket: { port: status }
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            tcpSocket: { port: status }
            timeoutSeconds: 10
          readinessProbe:
            httpGet: { path: /readyz, port: status }
            periodSeconds: 3
            timeoutSeconds: 5
          # A rollout stops this pod as soon as the previous one is ready, but DNS can return that pod's old address
          # for 30 more seconds. Until then, the other members may need this one for their quorum.
          lifecycle:
            preStop:
              exec: { command: [sleep, "30"] }
          resources: {{- toYaml $cluster.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/quorate }
            - { name: tmp, mountPath: /tmp }
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
        {{- range .Values.sidecars }}
        - {{ toJson . }}
        {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  {{- include "quorate.volumeClaimTemplates" (list . $cluster.persistence) | nindent 2 }}
{{- end }}
