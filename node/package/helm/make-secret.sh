#!/bin/sh
# Issues the certificates of a release, and prints the Secret that the chart needs.
#
#   make-secret.sh [OPTION...] RELEASE | kubectl apply --server-side -f -
#
#   -n NAMESPACE   the namespace of the release (default: that of kubectl; its names are left out)
#   -a NAME        another name of the nodes, such as DNS:db.example.com or IP:10.0.0.9; repeatable
#   -d DAYS        the lifetime of the certificates (default: 3650)
#   -p PODS        the highest number of pods (default: 9)
#   -g TIMES       how often each pod can be added to the site (default: 5)
#
# The folder RELEASE-tls gets the CA, an admin's certificate and a client.conf. A later run keeps
# that CA and renews all certificates; give it the same options. The CA's key is not in the Secret.
set -eu

fail() {
    echo "make-secret.sh: $1" >&2
    exit 2
}

usage() {
    sed -n '2,/^set /s/^# \{0,1\}//p' "$0" >&2
    exit 2
}

namespace='' names=DNS:localhost,IP:127.0.0.1 days=3650 pods=9 times=5
while getopts n:a:d:p:g: option; do
    case $option in
    n) namespace=$OPTARG ;;
    a)
        case $OPTARG in
        DNS:?* | IP:?*) names=$names,$OPTARG ;;
        *) fail "-a $OPTARG: write a name as DNS:db.example.com, and an address as IP:10.0.0.9" ;;
        esac
        ;;
    d) days=$OPTARG ;;
    p) pods=$OPTARG ;;
    g) times=$OPTARG ;;
    *) usage ;;
    esac
done
shift $((OPTIND - 1))
[ $# = 1 ] || usage
release=$1
for name in "$release" "${namespace:-default}"; do
    case $name in "" | *[!a-z0-9-]*) fail "\"$name\": a name consists of a to z, digits and -" ;; esac
done
for number in "$days" "$pods" "$times"; do
    case $number in "" | 0* | *[!0-9]*) fail "\"$number\" is not a positive number" ;; esac
done
[ $((pods * times)) -le 500 ] || fail "a Secret has room for 500 certificates; lower -p or -g"
names=$names,DNS:$release
if [ -n "$namespace" ]; then
    service=DNS:$release.$namespace
    names=$names,$service,$service.svc,$service.svc.cluster.local
fi

umask 077
folder=$PWD/$release-tls
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$folder"

# certificate PATH OPTION...: writes PATH.key and PATH.crt. OpenSSL also talks when all is well.
certificate() {
    path=$1
    shift
    openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
        -subj "/O=$release/CN=${path##*/}" -keyout "$path.key" -out "$path.crt" \
        -addext subjectKeyIdentifier=hash "$@" 2>"$work/errors" || fail "$(cat "$work/errors")"
}

# issue FILE IDENTITY
issue() {
    certificate "$work/$1" -days "$days" -CA "$folder/ca.crt" -CAkey "$folder/ca.key" \
        -addext authorityKeyIdentifier=keyid -addext basicConstraints=critical,CA:FALSE \
        -addext keyUsage=critical,digitalSignature -addext extendedKeyUsage=serverAuth,clientAuth \
        -addext "subjectAltName=URI:spiffe://cluster.local/site/$release/$2"
}

if [ ! -e "$folder/ca.crt" ] && [ ! -e "$folder/ca.key" ]; then
    certificate "$folder/ca" -days 36500 -addext basicConstraints=critical,CA:TRUE \
        -addext keyUsage=critical,keyCertSign
    echo "make-secret.sh: created a new CA in $folder; keep it to renew the certificates" >&2
fi
issue admin client/chart-admin
issue gateway client/chart-gateway
for ordinal in $(seq "$pods"); do
    for id in $(seq "$ordinal" 100 $((times * 100))); do
        issue "node$id" "node/$id,$names"
    done
done

cp "$folder/ca.crt" "$work"
cp "$work/admin.crt" "$work/admin.key" "$folder"
[ -e "$folder/client.conf" ] || printf 'tls-%s = %s\n' ca "$folder/ca.crt" \
    cert "$folder/admin.crt" key "$folder/admin.key" >"$folder/client.conf"

printf 'apiVersion: v1\nkind: Secret\nmetadata:\n  name: "%s-tls"\n' "$release"
[ -z "$namespace" ] || printf '  namespace: "%s"\n' "$namespace"
echo data:
for file in "$work"/*.crt "$work"/*.key; do
    echo "  ${file##*/}: $(openssl base64 -A -in "$file")"
done
