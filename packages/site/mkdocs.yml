# scripts/site builds it.
site_name: libhiqlite
site_description: SQLite, replicated
docs_dir: ../../build/site-source
site_dir: ../../build/site
use_directory_urls: false
theme:
  name: material
  font: false  # nothing is loaded from elsewhere
  features: [navigation.sections, navigation.top, content.code.copy, search.suggest]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: indigo, toggle: {icon: material/weather-night, name: Dark}}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: indigo, toggle: {icon: material/weather-sunny, name: Light}}
markdown_extensions: [tables, fenced_code, toc, pymdownx.highlight, pymdownx.superfences]
plugins: [search]
nav:
  - Start: README.md
  - Install: docs/INSTALL.md
  - Languages:
      - Python: packages/python/README.md
      - Frameworks: docs/PYTHON.md
      - Node.js and Bun: packages/npm/README.md
      - Go: packages/go/README.md
      - Rust: packages/rust/README.md
      - Ruby: packages/ruby/README.md
      - All hosts: docs/HOSTS.md
  - Reference:
      - SQL: docs/SQL.md
      - HTTP: docs/HTTP.md
      - Errors: docs/ERRORS.md
      - Recovery: docs/RECOVERY.md
      - Dashboard: docs/DASHBOARD.md
      - Backups: docs/BACKUP.md
      - S3: docs/S3.md
  - Coming from:
      - hiqlite: docs/FROM-HIQLITE.md
      - rqlite: docs/FROM-RQLITE.md
      - libSQL: docs/FROM-LIBSQL.md
  - Inside:
      - Tour: docs/TOUR.md
      - Architecture: docs/ARCHITECTURE.md
      - Rules: docs/RULES.md
      - Formats: docs/FORMATS.md
      - SQLite: docs/SQLITE-NOTES.md
      - Testing: docs/TESTING.md
      - Benchmarks: bench/README.md
      - Roadmap: docs/ROADMAP.md
      - Changes: CHANGELOG.md
      - Contributing: CONTRIBUTING.md
