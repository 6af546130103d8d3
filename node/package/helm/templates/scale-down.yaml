{{- /* Before pods go away, the site moves their replicas to the other nodes. If this Job fails, so
       does the upgrade, and all pods stay.

       The Job needs a quorum, so an upgrade that is known to remove no pod goes without it: that
       upgrade may be what repairs the site. A rollback may start from any number of pods.

       A tool that uses helm template runs the Job before the first installation too. The ConfigMap
       is missing then, and there is nothing to remove. */}}
{{- $replicas := int .Values.replicas }}
{{- $before := include "millrace.replicasBefore" . | int }}
{{- $mayShrink := or (eq $before 0) (gt $before $replicas) }}
{{- $labels := include "millrace.labels" (list . "scale-down") }}
{{- if lt $replicas 32 }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-scale-down
  labels: {{ $labels }}
  annotations:
    helm.sh/hook: pre-rollback{{ if $mayShrink }},pre-upgrade{{ end }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "millrace.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: millrace
          {{- include "millrace.container" . | nindent 10 }}
          command:
            - sh
            - -c
            - |
              [ -e "$MILLRACE_CONFIG" ] || exit 0
              millrace cluster remove --hosts {{ if lt $replicas 3 }}--fewer-copies {{ end }}"$@" && millrace cluster wait
            - scale-down
            {{- range untilStep (add1 $replicas | int) 33 1 }}
            - {{ include "millrace.host" (list $ .) }}
            {{- end }}
          env:
            - {name: MILLRACE_CONFIG, value: /etc/millrace/admin.conf}
          resources: {requests: {cpu: 10m}, limits: {memory: 128Mi}}
          volumeMounts:
            - {name: config, mountPath: /etc/millrace}
            {{- if not .Values.insecure }}
            - {name: tls, mountPath: /etc/millrace-tls}
            {{- end }}
      volumes:
        - {name: config, configMap: {name: {{ .Release.Name | quote }}, optional: true}}
        {{- if not .Values.insecure }}
        - {{ include "millrace.clientVolume" (list . "admin") | indent 10 | trim }}
        {{- end }}
{{- end }}
