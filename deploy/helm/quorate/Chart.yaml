apiVersion: v2
name: quorate
description: A discovery service for etcd, or a self-healing etcd cluster with mutual TLS and continuous backups
type: application
version: 0.10.0
appVersion: "0.10.0"
keywords: [etcd, discovery, backup]
