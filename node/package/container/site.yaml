# The configuration of the three nodes in compose.yaml, which sets node.id for each of them.
node: {data_dir: /var/lib/millrace}
cluster:
  id: compose
  nodes:
    - {id: 1, host: node1}
    - {id: 2, host: node2}
    - {id: 3, host: node3}
listen: {host: 0.0.0.0} # Without authentication, so compose.yaml publishes the ports only on loopback.
mqtt: {port: 1883}
