#!/bin/sh
# Runs the scripts that shell.py sends over the guest's second serial port. Each request is a line of base64. Each
# response is a line with the exit code and the base64 of the output.
set -eu

exec </dev/ttyS1 >/dev/ttyS1
stty raw -echo
echo ready
while read -r request; do
    code=0
    rm -f /printed # A background process may still write to it.
    bash -ec "$(echo "$request" | base64 -d)" </dev/null >/printed 2>&1 || code=$?
    echo "$code $(base64 -w 0 /printed)"
done
