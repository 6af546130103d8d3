#!/bin/sh
# first-certs.sh FOLDER: certificates for the site of one node that FOLDER/millraced.yaml comes with,
# and a client.conf that trusts them. Does nothing where there is a certificate or a key already,
# or where the settings name none: a site without TLS would be cut off from its clients.
#
# The key of the CA is thrown away, so it vouches for this node alone. Nobody can renew the
# certificate then, which is why it lasts a hundred years.
set -eu
config=$(realpath "${1:?usage: first-certs.sh FOLDER}")
tls=$config/tls

grep -qF tls/node.crt "$config/millraced.yaml" || exit 0
for file in ca.crt node.crt node.key; do
    if [ -e "$tls/$file" ] || [ -L "$tls/$file" ]; then exit 0; fi
done

umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

certificate() { # NAME OPTION...
    name=$1
    shift
    openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$name.key"
    openssl req -config /dev/null -new -x509 -days 36500 -subj "/O=Millrace/CN=$name" \
        -key "$name.key" -out "$name.crt" -addext subjectKeyIdentifier=hash "$@" 2>said ||
        { cat said >&2; exit 1; } # OpenSSL 3.5 also warns when all is well.
}
certificate ca -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign
certificate node -CA ca.crt -CAkey ca.key -addext authorityKeyIdentifier=keyid \
    -addext basicConstraints=critical,CA:FALSE -addext keyUsage=critical,digitalSignature \
    -addext extendedKeyUsage=serverAuth,clientAuth \
    -addext subjectAltName=URI:spiffe://localhost/site/alone/node/1,DNS:localhost,IP:127.0.0.1

chgrp millrace node.key
chmod 0640 node.key
mkdir -p "$tls"
cp -p ca.crt node.crt node.key "$tls"
[ -e "$config/client.conf" ] || echo "tls-ca = $tls/ca.crt" >"$config/client.conf"
