{{- $name := .Release.Name }}
{{- $labels := include "millrace.labels" (list . "node") }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name | quote }}
  labels: {{ $labels }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  ordinals: {start: 1}
  podManagementPolicy: Parallel # No node is ready before it has found the others.
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata:
      labels: {{ $labels }}
      annotations:
        checksum/config: {{ print (include "millrace.config" .) (toJson .Values.rules) | sha256sum | quote }}
    spec:
      {{- include "millrace.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {{ $labels }}}
      containers:
        - name: millraced
          {{- include "millrace.container" . | nindent 10 }}
          command: [sh, /etc/millrace/start.sh, {{ $name | quote }}, {{ .Values.founders | quote }}, $(ORDINAL)]
          env:
            - name: ORDINAL
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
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
  # Volumes outlive their pods and the release, so that scaling to 0 deletes no data.
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ .Values.storage.size | quote }}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name | quote }}
  labels: {{ $labels }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ $labels }}}
