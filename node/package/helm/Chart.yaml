apiVersion: v2
name: millrace
description: A site of Millrace, a distributed time-series database for the edge
version: 0.15.0
appVersion: 0.15.0
kubeVersion: ">=1.31.0-0" # The ordinals of the StatefulSet start at 1.
