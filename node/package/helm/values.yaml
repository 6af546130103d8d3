# README.md explains these values.

image: "" # Required. Build it from the Containerfile, and push it to your registry.
imagePullSecrets: []

replicas: 3 # Change it with helm upgrade, not with kubectl scale.
founders: 3 # The pods that found the site. It can never change, and replicas cannot be lower.
forceRevision: 0 # The one revision of the release that may restart nodes while another is down.

tlsSecret: "" # The Secret from make-secret.sh. Default: the name of the release, with -tls.
insecure: false # Run without TLS and authentication.

storage:
  size: 10Gi
  class: "" # Default: that of the cluster.
resources:
  requests: {cpu: 250m}
  limits: {memory: 1Gi}
nodeSelector: {}
tolerations: []
service:
  type: ClusterIP
  annotations: {}

settings: # Merged into millraced.yaml. The Service gets the MQTT port, unless that is 0.
  mqtt: {port: 1883}
rules: {} # Prometheus rule files: each key is the name of a file, and its value the text.
secret: "" # A Secret with files that the settings name, which is mounted at /etc/millrace-secret.

gateway:
  config: {} # gateway.yaml without the section `site`. If it is empty, no gateway runs.
  replicas: 2
  secret: "" # As above, for the files that the gateway's configuration names.
  resources:
    requests: {cpu: 50m}
    limits: {memory: 256Mi}
