---
argument_specs:
  main:
    short_description: Writes the configuration of a node
    description: >-
      The program itself checks the file before it takes the place of the former one, and says what the change takes. A
      reload is done at once. A restart is noted, and the playbook C(site) restarts these nodes one after the other.
    options: &options
      millrace_settings:
        type: dict
        default: {}
        description: "Any settings of Millrace, by section, as in C({storage: {head_bytes_max: 128MiB}})."
      millrace_overwrite_edits:
        type: bool
        default: false
        description: >-
          Replace a C(millraced.yaml) or C(gateway.yaml) that was edited by hand on a managed node. Set it for one run,
          with C(-e).
      millrace_log_writes_per_day:
        type: raw
        default: ""
        description: >-
          The write budget, such as C(5GB). C(auto) sets 5GB on the hosts whose data is on SD or eMMC. Empty sets no
          budget, but recommends one on such hosts; C(0) sets none and recommends none.
      millrace_log_writes_burst:
        type: raw
        default: ""
        description: How much unused budget a node saves up for bursts. Empty keeps the node's default.
      millrace_otlp_promote:
        type: list
        elements: str
        default: []
        description: The OpenTelemetry resource attributes that become labels of every series.
      millrace_quota_names_percent:
        type: int
        default: 0
        description: The share of the room for names that similar ones may use; 100 for no quota, 0 for the default.
      millrace_quota_series_percent:
        type: int
        default: 0
        description: The share of a shard's series that similar ones may use; 100 for no quota, 0 for the default.
      millrace_rejected_bytes:
        type: str
        default: ""
        description: >-
          The bytes of rejected MQTT messages that a node keeps in a day for one client, such as C(32MiB), once half
          of their space is used. Empty keeps the node's default.
      millrace_rejected_retention:
        type: str
        default: ""
        description: How long a database keeps rejected messages, such as C(30d), unless it already has some.
      millrace_mqtt_port:
        type: int
        default: 0
        description: >-
          The port to which devices publish, such as 8883; 0 for none. The firewall opens it to
          C(millrace_firewall_clients).
      millrace_mqtt_database:
        type: str
        default: ""
        description: The database for MQTT messages. Empty keeps the node's default.
      millrace_mqtt_rules:
        type: list
        elements: dict
        default: []
        description: The rules that map topics to rows, as in the setting C(mqtt.rules).
      millrace_mqtt_brokers:
        type: list
        elements: dict
        default: []
        description: >-
          The brokers that the site subscribes to. The role writes their credentials to C(/etc/millrace/mqtt). Keep
          passwords and keys in a vault.
        options:
          name: {type: str, required: true, description: A name for status and metrics.}
          url: {type: str, required: true, description: "C(mqtt://HOST[:PORT]) or C(mqtts://HOST[:PORT])."}
          topics: {type: list, elements: str, required: true, description: The topic filters to subscribe to.}
          database: {type: str, description: The database for its messages.}
          client_id: {type: str, description: The site's client ID at the broker.}
          rebirth: {type: bool, description: Whether the site may request Sparkplug rebirths. It does by default.}
          user: {type: str, description: The user name at the broker.}
          password: {type: str, no_log: true, description: The password of that user.}
          tls_ca: {type: str, description: "The CA certificates that the broker is checked against, as PEM text."}
          tls_cert: {type: str, description: "A client certificate, as PEM text."}
          tls_key: {type: str, no_log: true, description: "Its private key, as PEM text."}
      millrace_rule_files:
        type: list
        elements: str
        default: []
        description: >-
          Prometheus rule files on the control machine. The role validates them, copies them to C(/etc/millrace/rules),
          and removes all other files there.
      millrace_webhook_files:
        type: list
        elements: str
        default: []
        description: >-
          Files on the control machine that each describe a webhook for alerts. The role
          validates them, copies them to C(/etc/millrace/webhooks), and removes all other files there.
      millrace_rules:
        type: dict
        default: {}
        description: How the rule files are evaluated.
        options:
          database: {type: str, description: The database that rules query and write to.}
          interval: {type: str, description: "The default evaluation interval, such as C(30s)."}
          external_labels: {type: dict, description: Labels that are added to every notification.}
          external_url: {type: str, description: "The URL of the web UI, for links in notifications."}
      millrace_alertmanager:
        type: dict
        default: {}
        description: >-
          Where alerts are sent. The role writes the credentials to C(/etc/millrace/alertmanager). Keep passwords, tokens
          and keys in a vault.
        options:
          urls: {type: list, elements: str, description: "The Alertmanagers, as C(http[s]://HOST[:PORT][/PATH])."}
          user: {type: str, description: The user name for basic authentication.}
          password: {type: str, no_log: true, description: The password of that user.}
          token: {type: str, no_log: true, description: "A bearer token, instead of a user."}
          tls_ca: {type: str, description: "The CA certificates that the Alertmanagers are checked against, as PEM text."}
          tls_cert: {type: str, description: "A client certificate, as PEM text."}
          tls_key: {type: str, no_log: true, description: "Its private key, as PEM text."}
          timeout: {type: str, description: The time limit of a request.}
          resend: {type: str, description: How often unchanged alerts are sent again.}
  compare:
    short_description: Sees whether the file is what the inventory says, and changes nothing
    options: *options
  check:
    short_description: Fails if the installed release rejects the settings, and changes nothing
    options: *options
