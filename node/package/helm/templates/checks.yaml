{{- /* Values that would break the site fail here, before anything changes. `lookup` finds nothing
       under helm template, which skips the checks that need it. */}}
{{- $name := .Release.Name }}
{{- $founders := int .Values.founders }}
{{- $installed := (lookup "v1" "ConfigMap" .Release.Namespace $name).data }}

{{- if not (regexMatch "^[a-z][a-z0-9-]{0,25}$" $name) }}
{{- fail "the name of the release must be a letter and at most 25 letters, digits or hyphens, because a node's host has it twice" }}
{{- end }}
{{- /* A node accepts `a.b: c`, but the chart would not notice that setting. */}}
{{- range $key, $_ := .Values.settings }}
{{- if contains "." $key }}
{{- fail (printf "settings has the key %q: write it as %s: {%s: ...}" $key (first (splitList "." $key)) (last (splitList "." $key))) }}
{{- end }}
{{- end }}
{{- if lt (int .Values.replicas) $founders }}
{{- fail (printf "replicas cannot be lower than founders, which is %d. For a new site of one node, also set founders=1" $founders) }}
{{- end }}
{{- if and .Release.IsInstall (eq $founders 1) (gt (int .Values.replicas) 1)
    (not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-2" $name))) }}
{{- fail "with founders=1, install with replicas=1, and then raise replicas with helm upgrade, or with helm template --is-upgrade" }}
{{- end }}
{{- if and $installed (ne (int $installed.founders) $founders) }}
{{- fail (printf "founders cannot change: set it to %s" $installed.founders) }}
{{- end }}
{{- if and $installed (ne $installed.insecure (toString .Values.insecure)) }}
{{- fail "insecure cannot change in an upgrade, because nodes with and without TLS refuse each other. Uninstall the release, which keeps its volumes, and install it again" }}
{{- end }}
{{- /* Kubernetes would refuse this too, but only after the scale-down, and without naming the value. */}}
{{- if and $installed (ne $installed.storage (toJson .Values.storage)) }}
{{- fail (printf "storage cannot change in an upgrade: set it to %s. To enlarge a volume, edit its PersistentVolumeClaim" $installed.storage) }}
{{- end }}

{{- $secret := include "millrace.tlsSecret" . | trimAll "\"" }}
{{- if and (not .Values.insecure) (lookup "v1" "ServiceAccount" .Release.Namespace "default") }}
{{- if not (lookup "v1" "Secret" .Release.Namespace $secret) }}
{{- fail (printf "the Secret %s does not exist. Create it: make-secret.sh -n %s %s | kubectl apply --server-side -f -. To run without TLS and authentication, set insecure=true" $secret .Release.Namespace $name) }}
{{- end }}
{{- end }}
