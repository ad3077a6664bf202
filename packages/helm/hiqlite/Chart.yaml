apiVersion: v2
name: hiqlite
description: Replicated SQLite
type: application
version: 0.5.0
appVersion: 0.5.0
