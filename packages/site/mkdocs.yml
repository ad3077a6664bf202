# scripts/site builds it.
site_name: libhiqlite
site_description: SQLite, replicated
docs_dir: ../../build/site-source
site_dir: ../../build/site
use_directory_urls: false
theme:
  name: material
  font: false  # nothing is loaded from elsewhere
  features: [navigation.sections, navigation.top, content.code.copy, search.suggest, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: indigo, toggle: {icon: material/weather-night, name: Dark}}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: indigo, toggle: {icon: material/weather-sunny, name: Light}}
extra_css: [style.css]
markdown_extensions: [tables, fenced_code, {toc: {permalink: true}}, pymdownx.highlight, pymdownx.superfences]
plugins:
  - search: {separator: '[\s\-,:=\[\]()"`/<>]+|\.(?!\d)'}
validation: {omitted_files: warn, anchors: warn, unrecognized_links: warn, absolute_links: warn}
nav:
  - Start:
      - Overview: README.md
      - docs/quickstart.md
      - docs/concepts.md
      - docs/install.md
      - docs/before-production.md
      - docs/faq.md
      - docs/guarantees.md
      - docs/limitations.md
      - docs/compatibility.md
      - docs/benchmarks.md
      - CHANGELOG.md
  - Guides:
      - docs/guides/run.md
      - docs/guides/grow.md
      - docs/guides/development.md
      - docs/guides/mount.md
      - docs/guides/run-gitea.md
      - docs/guides/run-pocketbase.md
      - docs/guides/languages.md
      - docs/guides/python.md
      - docs/guides/processes.md
      - docs/guides/remote-clients.md
      - docs/guides/transactions.md
      - docs/guides/read-consistency.md
      - docs/guides/migrations.md
      - docs/guides/caches-locks-messages.md
      - docs/guides/kv.md
      - docs/guides/cdc.md
      - docs/guides/dashboard.md
      - docs/guides/import-export.md
      - docs/guides/from-hiqlite.md
      - docs/guides/from-rqlite.md
      - docs/guides/from-libsql.md
  - Operations:
      - docs/operations/troubleshooting.md
      - docs/operations/activity.md
      - docs/operations/disaster-recovery.md
      - docs/operations/deploy.md
      - docs/operations/kubernetes.md
      - docs/operations/load-balancer.md
      - docs/operations/tuning.md
      - docs/operations/membership.md
      - docs/operations/upgrade.md
      - docs/operations/backup-restore.md
      - docs/operations/s3.md
      - docs/operations/monitoring.md
      - docs/operations/security.md
      - docs/operations/audit.md
      - docs/operations/security-review.md
  - Reference:
      - docs/reference/config.md
      - docs/reference/environment.md
      - docs/reference/cli.md
      - docs/reference/launcher.md
      - docs/reference/sql.md
      - docs/reference/transactions.md
      - docs/reference/shared-state.md
      - docs/reference/changes.md
      - docs/reference/import-export.md
      - docs/reference/http.md
      - docs/reference/status.md
      - docs/reference/metrics.md
      - docs/reference/errors.md
  - Packages:
      - packages/python/README.md
      - packages/npm/README.md
      - packages/go/README.md
      - packages/rust/README.md
      - packages/c/README.md
      - packages/ruby/README.md
  - Internals:
      - docs/internals/tour.md
      - docs/internals/architecture.md
      - docs/internals/invariants.md
      - docs/internals/formats.md
      - docs/internals/sqlite.md
      - docs/internals/performance.md
      - docs/internals/testing.md
      - docs/internals/test-suites.md
      - docs/internals/tested-setups.md
      - CONTRIBUTING.md
      - Security policy: SECURITY.md
  - Subsystems:
      - Code structure: docs/internals/code-structure.md
      - Host process: docs/internals/host-process.md
      - Databases: docs/internals/databases.md
      - Write path: docs/internals/write-path.md
      - Runaway statements: docs/internals/runaway-statements.md
      - Raft: docs/internals/raft.md
      - Raft log: docs/internals/raft-log.md
      - Storage: docs/internals/storage.md
      - Reads: docs/internals/reads.md
      - Processes: docs/internals/attached-processes.md
      - docs/internals/mount.md
      - Shared state: docs/internals/shared-state.md
      - Backups and CDC: docs/internals/backups-cdc.md
      - Threads: docs/internals/threads.md
      - Security and configuration: docs/internals/security-configuration.md
      - Activity: docs/internals/activity.md
