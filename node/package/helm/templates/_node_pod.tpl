{{/* The pod of a node. An upgrade restarts the nodes if, and only if, this text changes. */}}
{{- define "millrace.nodePod" -}}
{{- $name := .Release.Name }}
{{- $labels := include "millrace.labels" (list . "node") -}}
metadata:
  labels: {{ $labels }}
  annotations:
    checksum/config: {{ print (include "millrace.config" .) (toJson .Values.rules) | sha256sum | quote }}
spec:
  {{- include "millrace.pod" . | nindent 2 }}
  terminationGracePeriodSeconds: 60
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector: {matchLabels: {{ $labels }}}
  containers:
    - name: millraced
      {{- include "millrace.container" . | nindent 6 }}
      command: [sh, /etc/millrace/start.sh, {{ $name | quote }}, {{ .Values.founders | quote }}, $(ORDINAL)]
      env:
        - name: ORDINAL
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
        - name: REVISION
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['controller-revision-hash']"}}
        - {name: MILLRACE_LISTEN_ADMIN_SOCKET, value: /run/millrace/admin.sock}
      ports:
        - {name: native, containerPort: 7400}
        - {name: http, containerPort: 7401}
        - {name: peer, containerPort: 7402}
      # There is no liveness probe: a restart cures neither a lost quorum nor a long replay.
      readinessProbe:
        exec: {command: [sh, /etc/millrace/ready.sh]}
        periodSeconds: 2
        timeoutSeconds: 10
      resources: {{ toJson .Values.resources }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/millrace}
        - {name: run, mountPath: /run/millrace}
        - {name: config, mountPath: /etc/millrace}
        {{- if not .Values.insecure }}
        - {name: tls, mountPath: /etc/millrace-tls}
        {{- end }}
        {{- if .Values.rules }}
        - {name: rules, mountPath: /etc/millrace-rules}
        {{- end }}
        {{- if .Values.secret }}
        - {name: secret, mountPath: /etc/millrace-secret}
        {{- end }}
  volumes:
    - {name: run, emptyDir: {}}
    - {name: config, configMap: {name: {{ $name | quote }}}}
    {{- if not .Values.insecure }}
    - {name: tls, secret: {secretName: {{ include "millrace.tlsSecret" . }}, defaultMode: 0440}}
    {{- end }}
    {{- if .Values.rules }}
    - {name: rules, configMap: {name: {{ $name }}-rules}}
    {{- end }}
    {{- with .Values.secret }}
    - {name: secret, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
    {{- end }}
{{- end }}
