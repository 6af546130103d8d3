# The default configuration of the image: a single node. The entry point makes it a secure site.
node: {id: 1, data_dir: /var/lib/millrace}
cluster:
  id: alone
  nodes:
    - {id: 1, host: 127.0.0.1}
