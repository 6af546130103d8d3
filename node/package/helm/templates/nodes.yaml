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
    {{- include "millrace.nodePod" . | nindent 4 }}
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
