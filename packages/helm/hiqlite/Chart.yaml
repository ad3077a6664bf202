apiVersion: v2
name: hiqlite
description: Replicated SQLite
type: application
version: 0.6.0
appVersion: 0.6.0
