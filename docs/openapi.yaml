openapi: 3.1.0
info:
  title: libhiqlite
  version: 0.6.0
  description: The HTTP server of every node. docs/reference/http.md says in words what this file says for programs.
servers:
  - url: http://127.0.0.1:8200
security:
  - {}  # a node without secret_api
  - bearer: []
  - basic: []
tags:
  - {name: node, description: 'Health, members, numbers'}
  - {name: sql, description: 'SQL as rqlite has it'}
  - {name: libsql, description: 'SQL as libSQL has it: Hrana over HTTP'}

paths:
  /ping:
    get:
      tags: [node]
      summary: 200 as long as the process runs
      security: []
      responses: {'200': {$ref: '#/components/responses/Text'}, default: {$ref: '#/components/responses/Error'}}
  /health:
    get: &health
      tags: [node]
      summary: 200 when the node knows a leader
      security: []
      responses:
        '200': &state {description: The state, content: {application/json: {schema: {$ref: '#/components/schemas/State'}}}}
        '503': *state
        default: {$ref: '#/components/responses/Error'}
  /ready:
    get:
      <<: *health
      summary: 200 when the node also has all its data and can write
  /readyz:
    get:
      tags: [node]
      summary: The same as rqlite says it
      security: []
      parameters:
        - {name: noleader, in: query, allowEmptyValue: true, schema: {type: string}, description: 200 without a leader too}
        - {name: sync, in: query, allowEmptyValue: true, schema: {type: string}, description: waits for everything that was acknowledged}
        - {$ref: '#/components/parameters/timeout'}
      responses:
        '200': {$ref: '#/components/responses/Text'}
        '503': {$ref: '#/components/responses/Text'}
        default: {$ref: '#/components/responses/Error'}
  /status:
    get: &status
      tags: [node]
      summary: What hql_status('brief') says
      parameters:
        - {name: key, in: query, schema: {type: string}, example: store.leader, description: one part of it}
      responses:
        '200': {description: The status, content: {application/json: {schema: {}}}}
        default: {$ref: '#/components/responses/Error'}
  /debug/vars:
    get:
      <<: *status
      summary: Another name of /status
  /databases:
    get:
      tags: [node]
      summary: The names of all databases that the caller reaches
      responses:
        '200':
          description: In the order of their creation
          content: {application/json: {schema: {type: object, required: [databases], properties: {databases: {type: array, items: {type: string}}}}}}
        default: {$ref: '#/components/responses/Error'}
  /nodes:
    get:
      tags: [node]
      summary: The members
      parameters:
        - {name: nonvoters, in: query, allowEmptyValue: true, schema: {type: string}, description: learners too}
        - {name: ver, in: query, schema: {type: string, enum: ['1', '2']}, description: '2: as a list'}
      responses:
        '200': {description: By id or as a list, content: {application/json: {schema: {type: object}}}}
        default: {$ref: '#/components/responses/Error'}
  /leader:
    get:
      tags: [node]
      summary: The leader
      responses:
        '200': {description: The leader, content: {application/json: {schema: {$ref: '#/components/schemas/Node'}}}}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [node]
      summary: Transfers leadership, to this node or to the best one
      parameters: [{$ref: '#/components/parameters/timeout'}]
      requestBody: &member {content: {application/json: {schema: {type: object, properties: {id: {type: string, examples: ['2']}}}}}}
      responses:
        '200': {description: The new leader, content: {application/json: {schema: {$ref: '#/components/schemas/Node'}}}}
        default: {$ref: '#/components/responses/Error'}
  /remove:
    delete:
      tags: [node]
      summary: Takes a member out of the cluster
      parameters: [{$ref: '#/components/parameters/timeout'}]
      requestBody: *member
      responses:
        '200': {description: It is out}
        default: {$ref: '#/components/responses/Error'}
  /snapshot:
    post:
      tags: [node]
      summary: Makes SQLite's own files durable without the log
      responses:
        '200': {description: Up to this index, content: {application/json: {schema: {type: object, properties: {index: {type: integer}}}}}}
        default: {$ref: '#/components/responses/Error'}
  /backup:
    get:
      tags: [node]
      summary: The last backup that POST /backup has started since the start of this node
      responses:
        '200':
          description: Its state; `backup.running` in /status has the progress
          content: &backup_run
            application/json:
              schema:
                type: object
                required: [state]
                properties:
                  state: {type: string, enum: [none, running, done, failed]}
                  started: {type: string, format: date-time}
                  id: {type: string, description: when it is done}
                  error: {type: string, description: when it has failed}
                  warning: {type: string, description: what backups leave out}
        default: {$ref: '#/components/responses/Error'}
    post:
      tags: [node]
      summary: Starts a full backup to all targets; 409 while the last one runs
      responses:
        '202': {description: It has started, content: *backup_run}
        default: {$ref: '#/components/responses/Error'}
  /reap:
    post:
      tags: [node]
      summary: Does nothing; for rqlite's shell
      responses:
        '200': {description: Two zeros, content: {application/json: {schema: {type: object}}}}
        default: {$ref: '#/components/responses/Error'}
  /metrics:
    get:
      tags: [node]
      summary: Numbers for Prometheus
      responses: {'200': {$ref: '#/components/responses/Text'}, default: {$ref: '#/components/responses/Error'}}
  /history:
    get:
      tags: [node]
      summary: The last hour of a node, a line for each second
      parameters:
        - {name: node, in: query, schema: {type: integer}, description: 'its number; without it, the node that answers'}
        - {name: after, in: query, schema: {type: integer}, description: only points with a later time}
      responses:
        '200': {description: Names and points, content: {application/json: {schema: {type: object, properties: {node: {type: integer}, names: {type: array, items: {type: string}}, points: {type: array, items: {type: array, items: {type: [number, 'null']}}}}}}}}
        default: {$ref: '#/components/responses/Error'}
  /activity:
    get:
      tags: [node]
      summary: Write locks, old readers and running statements of all nodes
      responses:
        '200': {description: The rows that the user may see, content: {application/json: {schema: {type: object, properties: {activity: {type: array, items: {type: object}}, missing: {type: array, items: {type: integer}}}}}}}
        default: {$ref: '#/components/responses/Error'}
  /activity/{id}:
    delete:
      tags: [node]
      summary: Cancels a statement or transaction
      parameters: [{name: id, in: path, required: true, schema: {type: string}}]
      responses:
        '200': {description: False if it has ended or already commits, content: {application/json: {schema: {type: object, properties: {cancelled: {type: boolean}}}}}}
        default: {$ref: '#/components/responses/Error'}
  /slow_log:
    get:
      tags: [node]
      summary: Slow transactions and statements of all nodes
      responses:
        '200': {description: The rows that the user may see, content: {application/json: {schema: {type: object, properties: {slow_log: {type: array, items: {type: object}}, missing: {type: array, items: {type: integer}}}}}}}
        default: {$ref: '#/components/responses/Error'}
  /topics/{topic}:
    get:
      tags: [node]
      summary: Messages as they come
      parameters:
        - {name: topic, in: path, required: true, schema: {type: string}}
        - {name: listener, in: query, schema: {type: string}, description: from the first answer; then the next messages are waited for}
      responses:
        '200': {description: Messages, content: {application/json: {schema: {type: object, properties: {listener: {type: string}, last: {type: integer}, lost: {type: integer}, messages: {type: array, items: {type: object}}}}}}}
        default: {$ref: '#/components/responses/Error'}
  /session:
    post:
      tags: [node]
      summary: Logs a browser in by a cookie, or renews it
      responses: {'200': {description: The cookie is in Set-Cookie, content: {application/json: {schema: {type: object}}}}, default: {$ref: '#/components/responses/Error'}}
    delete:
      tags: [node]
      summary: Ends the session
      responses: {'200': {description: The cookie is taken away, content: {application/json: {schema: {type: object}}}}, default: {$ref: '#/components/responses/Error'}}
  /hiqlite:
    get:
      tags: [node]
      summary: The SQL functions for remote clients, as hql_remote() uses them; asks for an upgrade to hiqlite/1
      responses:
        '101': {description: The connection speaks hiqlite/1}
        '426': {$ref: '#/components/responses/Error'}
        default: {$ref: '#/components/responses/Error'}
  /changes:
    get:
      tags: [sql]
      summary: Which rows each commit has changed, as server-sent events; never ends by itself
      parameters:
        - {$ref: '#/components/parameters/db'}
        - {name: tables, in: query, schema: {type: string}, example: 'orders,items', description: only these tables}
        - {name: from, in: query, schema: {type: integer, minimum: 0}, description: what came after this position; without it Last-Event-ID, or from now on}
        - {name: Last-Event-ID, in: header, schema: {type: integer, minimum: 0}, description: the same as browsers send it}
      responses:
        '200': {description: 'Events with data such as {"index": 42, "db": "app.db", "changes": [...]}', content: {text/event-stream: {schema: {type: string}}, application/msgpack: {schema: {type: string, format: binary}}}}
        '410':
          description: This node cannot serve the position. `nodes` has the API addresses of those that could some seconds ago; `from` is a position that works
          content: {application/json: {schema: {type: object, required: [error, from], properties: {error: {type: string}, from: {type: integer}, nodes: {type: array, items: {type: string}}}}}}
        default: {$ref: '#/components/responses/Error'}
  /openapi.yaml:
    get:
      tags: [node]
      summary: This file
      security: []
      responses:
        '200': {description: OpenAPI 3.1, content: {application/yaml: {schema: {}}}}
        default: {$ref: '#/components/responses/Error'}

  /db/execute:
    post: &execute
      tags: [sql]
      summary: Runs the statements on the leader, exactly once
      parameters: &parameters
        - {$ref: '#/components/parameters/db'}
        - {$ref: '#/components/parameters/level'}
        - {$ref: '#/components/parameters/timeout'}
        - {$ref: '#/components/parameters/db_timeout'}
        - {$ref: '#/components/parameters/transaction'}
        - {$ref: '#/components/parameters/associative'}
        - {$ref: '#/components/parameters/qualify_columns'}
        - {$ref: '#/components/parameters/timings'}
        - {$ref: '#/components/parameters/nohex'}
        - {$ref: '#/components/parameters/q'}
        - {$ref: '#/components/parameters/freshness'}
        - {$ref: '#/components/parameters/freshness_strict'}
        - {$ref: '#/components/parameters/linearizable_timeout'}
        - {$ref: '#/components/parameters/blob_array'}
        - {$ref: '#/components/parameters/raft_index'}
        - {$ref: '#/components/parameters/foreign_keys'}
        - {$ref: '#/components/parameters/queue'}
        - {$ref: '#/components/parameters/pretty'}
      requestBody: &statements
        required: true
        content:
          application/json: {schema: {$ref: '#/components/schemas/Statements'}}
          application/msgpack: {schema: {type: string, format: binary, description: the same shape}}
          text/plain: {schema: {type: string}, example: SELECT 1}
      responses: &results
        '200':
          description: A result for each statement; it may have an error or a warning
          content:
            application/json: {schema: {$ref: '#/components/schemas/Results'}}
            application/msgpack: {schema: {type: string, format: binary, description: the same shape}}
        default: {$ref: '#/components/responses/Error'}
  /db/query:
    post:
      <<: *execute
      summary: Runs statements that only read, on this node
    get:
      tags: [sql]
      summary: Runs one statement that only reads, on this node
      parameters:
        - {name: q, in: query, required: true, schema: {type: string}, example: SELECT 1}
        - {$ref: '#/components/parameters/db'}
        - {$ref: '#/components/parameters/level'}
        - {$ref: '#/components/parameters/timeout'}
        - {$ref: '#/components/parameters/db_timeout'}
        - {$ref: '#/components/parameters/transaction'}
        - {$ref: '#/components/parameters/associative'}
        - {$ref: '#/components/parameters/qualify_columns'}
        - {$ref: '#/components/parameters/timings'}
        - {$ref: '#/components/parameters/nohex'}
        - {$ref: '#/components/parameters/freshness'}
        - {$ref: '#/components/parameters/freshness_strict'}
        - {$ref: '#/components/parameters/linearizable_timeout'}
        - {$ref: '#/components/parameters/blob_array'}
        - {$ref: '#/components/parameters/raft_index'}
        - {$ref: '#/components/parameters/foreign_keys'}
        - {$ref: '#/components/parameters/queue'}
        - {$ref: '#/components/parameters/pretty'}
      responses: *results
  /db/request:
    post:
      <<: *execute
      summary: Both mixed
  /db/backup:
    get:
      tags: [sql]
      summary: Exports a consistent snapshot of a database
      parameters:
        - {$ref: '#/components/parameters/db'}
        - {name: fmt, in: query, schema: {type: string, enum: [binary, delete, sql]}, description: 'sql: as text'}
        - {name: format, in: query, schema: {type: string, enum: [sql, sqlite]}, description: another name of fmt}
        - {name: tables, in: query, schema: {type: string}, example: 'orders,items', description: 'with fmt=sql: only these'}
        - {$ref: '#/components/parameters/vacuum'}
        - {$ref: '#/components/parameters/compress'}
        - {$ref: '#/components/parameters/table'}
        - {$ref: '#/components/parameters/level'}
        - {$ref: '#/components/parameters/freshness'}
        - {$ref: '#/components/parameters/noleader'}
        - {$ref: '#/components/parameters/timeout'}
        - {$ref: '#/components/parameters/linearizable_timeout'}
        - {$ref: '#/components/parameters/db_timeout'}
      responses:
        '200':
          description: A SQLite file, or SQL text
          content:
            application/octet-stream: {schema: {type: string, format: binary}}
            application/gzip: {schema: {type: string, format: binary}}
            application/sql: {schema: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /db/load:
    post: &load
      tags: [sql]
      summary: Takes a SQLite file or SQL text of any size
      parameters:
        - {$ref: '#/components/parameters/db'}
        - {name: tables, in: query, allowEmptyValue: true, schema: {type: string}, example: '["product"]', description: 'only these tables of the file; empty: says which there are'}
        - {name: replace, in: query, allowEmptyValue: true, schema: {type: string}, description: the file takes the place of all that the database has}
        - {$ref: '#/components/parameters/format'}
        - {$ref: '#/components/parameters/table'}
        - {$ref: '#/components/parameters/encoding'}
        - {$ref: '#/components/parameters/foreign_keys'}
        - {$ref: '#/components/parameters/timings'}
        - {$ref: '#/components/parameters/raft_index'}
        - {$ref: '#/components/parameters/timeout'}
        - {$ref: '#/components/parameters/db_timeout'}
      requestBody: {required: true, content: {application/octet-stream: {schema: {type: string, format: binary}}, text/plain: {schema: {type: string}}}}
      responses: *results
  /boot:
    post:
      <<: *load
      summary: Another name of /db/load
  /db/import:
    post:
      tags: [sql]
      summary: Imports CSV, JSON, JSON Lines, SQL or a SQLite file of any size, all or nothing
      parameters:
        - {$ref: '#/components/parameters/db'}
        - {$ref: '#/components/parameters/format'}
        - {$ref: '#/components/parameters/timeout'}
        - {$ref: '#/components/parameters/db_timeout'}
        - {name: table, in: query, schema: {type: string}, example: product, description: gets the rows; is created if it is missing}
        - {name: encoding, in: query, schema: {type: string}, example: utf-8, description: by the content without it}
        - {name: separator, in: query, schema: {type: string}, example: ';', description: of CSV; one character or tab}
        - {name: decimal, in: query, schema: {type: string, enum: ['.', ',']}, description: decimal mark of CSV}
        - {name: skip, in: query, schema: {type: integer, minimum: 0}, description: lines above the header}
        - {name: columns, in: query, schema: {type: string}, description: 'names with commas, for CSV without a header'}
        - {name: types, in: query, schema: {type: string}, description: 'types of columns, such as zip:TEXT,n:INTEGER'}
        - {name: key, in: query, schema: {type: string}, description: 'the JSON key, or dotted path, that holds the rows'}
        - {name: quote, in: query, schema: {type: string, enum: [double, '"', none]}, description: 'of CSV; none: quotes are ordinary characters'}
        - {name: ignore, in: query, schema: {type: string}, description: 'columns of the file that are left out, with commas'}
        - {name: 'null', in: query, schema: {type: string}, description: a field that means NULL}
        - {name: raw, in: query, allowEmptyValue: true, schema: {type: string}, description: keeps apostrophes; allows text in numeric columns}
        - {name: replace, in: query, allowEmptyValue: true, schema: {type: string}, description: deletes the old rows or the old database}
        - {$ref: '#/components/parameters/foreign_keys'}
        - {name: preview, in: query, allowEmptyValue: true, schema: {type: string}, description: 'writes nothing; partial: the body is cut off'}
        - {name: progress, in: query, allowEmptyValue: true, schema: {type: string}, description: JSON Lines; the last is the result or an error}
        - {$ref: '#/components/parameters/tables'}
        - {$ref: '#/components/parameters/pretty'}
      requestBody:
        required: true
        content:
          text/plain: {schema: {type: string}, example: "name;price\nlamp;19,25\n"}
          application/gzip: {schema: {type: string, format: binary}}
          application/octet-stream: {schema: {type: string, format: binary}}
      responses:
        '200':
          description: What was understood and done
          content:
            application/json: {schema: {$ref: '#/components/schemas/Import'}}
            application/jsonl: {schema: {type: string}}
        default: {$ref: '#/components/responses/Error'}
  /db/export:
    get: &export
      tags: [sql]
      summary: Exports a table, a query or a database from one snapshot
      parameters:
        - {$ref: '#/components/parameters/db'}
        - {$ref: '#/components/parameters/format'}
        - {$ref: '#/components/parameters/level'}
        - {name: table, in: query, schema: {type: string}, description: a table or view}
        - {name: q, in: query, schema: {type: string}, example: SELECT 1, description: a query}
        - {name: raw, in: query, allowEmptyValue: true, schema: {type: string}, description: CSV without apostrophes for spreadsheets}
        - {name: separator, in: query, schema: {type: string}, description: of CSV; one character or tab}
        - {name: decimal, in: query, schema: {type: string, enum: ['.', ',']}, description: decimal mark of CSV}
        - {name: bom, in: query, allowEmptyValue: true, schema: {type: string}, description: CSV with a byte order mark}
        - {$ref: '#/components/parameters/tables'}
        - {$ref: '#/components/parameters/nohex'}
        - {$ref: '#/components/parameters/compress'}
        - {$ref: '#/components/parameters/vacuum'}
        - {$ref: '#/components/parameters/freshness'}
        - {$ref: '#/components/parameters/noleader'}
        - {$ref: '#/components/parameters/timeout'}
        - {$ref: '#/components/parameters/db_timeout'}
        - {$ref: '#/components/parameters/pretty'}
      responses:
        '200':
          description: The file
          content:
            text/tab-separated-values: {schema: {type: string}}
            text/csv: {schema: {type: string}}
            application/gzip: {schema: {type: string, format: binary}}
            application/json: {schema: {type: array, items: {type: object}}}
            application/jsonl: {schema: {type: string}}
            application/sql: {schema: {type: string}}
            application/octet-stream: {schema: {type: string, format: binary}}
        default: {$ref: '#/components/responses/Error'}
    post:
      <<: *export
      summary: Exports the rows of one statement with values
      requestBody: *statements

  /v2:
    get: &version
      tags: [libsql]
      summary: 200, this version of Hrana is spoken
      parameters: &stream
        - {$ref: '#/components/parameters/timeout'}
        - {$ref: '#/components/parameters/db'}
        - {$ref: '#/components/parameters/level'}
        - {$ref: '#/components/parameters/db_timeout'}
        - {$ref: '#/components/parameters/freshness'}
      security: []
      responses: {'200': {$ref: '#/components/responses/Text'}, default: {$ref: '#/components/responses/HranaError'}}
  /v3:
    get: *version
  /v2/pipeline:
    post: &pipeline
      tags: [libsql]
      summary: Runs requests on a stream
      parameters: *stream
      requestBody: {required: true, content: {application/json: {schema: {$ref: '#/components/schemas/Pipeline'}}}}
      responses:
        '200': {description: A result for each request, content: {application/json: {schema: {$ref: '#/components/schemas/PipelineResults'}}}}
        default: {$ref: '#/components/responses/HranaError'}
  /v3/pipeline:
    post: *pipeline
  /v3/cursor:
    post:
      tags: [libsql]
      summary: Runs a batch; results of any size, an entry on each line
      parameters: *stream
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [batch], properties: {baton: {type: [string, 'null']}, batch: {$ref: '#/components/schemas/Batch'}}}
      responses:
        '200': {description: One JSON object on each line, content: {application/x-ndjson: {schema: {type: string}}}}
        default: {$ref: '#/components/responses/HranaError'}
  /v1/execute:
    post:
      tags: [libsql]
      summary: Runs one statement without a stream
      parameters: *stream
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [stmt], properties: {stmt: {$ref: '#/components/schemas/Statement'}}}}}
      responses:
        '200': {description: Its result, content: {application/json: {schema: {type: object, required: [result]}}}}
        default: {$ref: '#/components/responses/HranaError'}
  /v1/batch:
    post:
      tags: [libsql]
      summary: Runs one batch without a stream
      parameters: *stream
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [batch], properties: {batch: {$ref: '#/components/schemas/Batch'}}}}}
      responses:
        '200': {description: Its result, content: {application/json: {schema: {type: object, required: [result]}}}}
        default: {$ref: '#/components/responses/HranaError'}

# These paths also take the database in place of the parameter db: /db/{name}/query, /db/{name}/v2/pipeline.
x-with-database-name: [/db/execute, /db/query, /db/request, /db/backup, /db/load, /db/import, /db/export,
                       /v1/execute, /v1/batch, /v2, /v2/pipeline, /v3, /v3/pipeline, /v3/cursor]

components:
  securitySchemes:
    bearer: {type: http, scheme: bearer, description: secret_api}
    basic: {type: http, scheme: basic, description: any user name; secret_api as the password}
  parameters:
    db: {name: db, in: query, schema: {type: string}, example: hiqlite.db, description: the database; filename_db without it}
    format: {name: format, in: query, schema: {type: string, enum: [csv, tsv, json, jsonl, sql, sqlite]}, description: of the file}
    level:
      name: level
      in: query
      schema: {type: string, enum: [none, current, weak, linearizable, strong, auto]}
      description: read consistency
    timeout: {name: timeout, in: query, schema: &duration {type: string, pattern: '^[0-9]{1,3}(ms|s|m)$'}, example: 5s, description: for the whole answer}
    db_timeout: {name: db_timeout, in: query, schema: *duration, example: 1s, description: for each statement}
    freshness: {name: freshness, in: query, schema: *duration, description: 'with level=none: the maximum age of the data'}
    linearizable_timeout: {name: linearizable_timeout, in: query, schema: *duration, description: replaces timeout}
    q: {name: q, in: query, schema: {type: string}, description: 'one statement, in place of a body'}
    encoding: {name: encoding, in: query, schema: {type: string}, description: of a text file; by the content without it}
    transaction: {name: transaction, in: query, allowEmptyValue: true, schema: {type: string}, description: all statements or none}
    associative: {name: associative, in: query, allowEmptyValue: true, schema: {type: string}, description: rows as objects}
    qualify_columns: {name: qualify_columns, in: query, allowEmptyValue: true, schema: {type: string}, description: columns are named with their tables}
    timings: {name: timings, in: query, allowEmptyValue: true, schema: {type: string}, description: with times in seconds}
    nohex: {name: nohex, in: query, allowEmptyValue: true, schema: {type: string}, description: "the value x'00ff' stays text"}
    freshness_strict: {name: freshness_strict, in: query, allowEmptyValue: true, schema: {type: string}, description: needs freshness}
    blob_array: {name: blob_array, in: query, allowEmptyValue: true, schema: {type: string}, description: blobs as arrays of numbers}
    raft_index: {name: raft_index, in: query, allowEmptyValue: true, schema: {type: string}, description: with the index of the log}
    foreign_keys: {name: foreign_keys, in: query, allowEmptyValue: true, schema: {type: string}, description: enforces them}
    queue: {name: queue, in: query, allowEmptyValue: true, schema: {type: string}, description: with a sequence number}
    pretty: {name: pretty, in: query, allowEmptyValue: true, schema: {type: string}, description: indented JSON}
    noleader: {name: noleader, in: query, allowEmptyValue: true, schema: {type: string}, description: as level=none}
    vacuum: {name: vacuum, in: query, allowEmptyValue: true, schema: {type: string}, description: without free pages}
    compress: {name: compress, in: query, allowEmptyValue: true, schema: {type: string}, description: by gzip}
    table: {name: table, in: query, schema: {type: string}, description: only this table}
    tables: {name: tables, in: query, schema: {type: string}, description: 'only these tables, with commas'}
  responses:
    Text: {description: Text, content: {text/plain: {schema: {type: string}}}}
    Error: {description: What happened and what to do next, content: {application/json: {schema: {$ref: '#/components/schemas/Error'}}}}
    HranaError: {description: The same for libSQL, content: {application/json: {schema: {$ref: '#/components/schemas/HranaError'}}}}
  schemas:
    Error: {type: object, required: [error], properties: {error: {type: string}}}
    HranaError: {type: object, required: [message], properties: {message: {type: string}, code: {type: string, examples: [SQLITE_BUSY, STREAM_EXPIRED]}}}
    State: {type: object, required: [status, state], properties: {status: {type: string}, state: {type: string}, leader: {type: boolean}, error: {type: string}}}
    Node:
      type: object
      properties:
        {id: {type: string}, api_addr: {type: string}, addr: {type: string}, version: {type: string}, voter: {type: boolean}, reachable: {type: boolean},
         leader: {type: boolean}, time: {type: number}, time_s: {type: string}}
    Statements:
      type: array
      description: '"sql", or ["sql", value, ...]'
      items: {oneOf: [{type: string}, {type: array, prefixItems: [{type: string}], minItems: 1, items: {type: [string, number, 'null', boolean]}}]}
      examples: [[['INSERT INTO t(name) VALUES (?)', fiona]]]
    Results:
      type: object
      required: [results]
      properties: {results: {type: array, items: {type: object}}, warnings: {type: array, items: {type: string}}, time: {type: number}}
    Import:
      type: object
      required: [format, warnings]
      properties:
        {format: {type: string}, encoding: {type: string}, separator: {type: string}, decimal: {type: string}, header_line: {type: integer},
         table: {type: string}, created: {type: boolean}, columns: {type: array}, rows: {type: integer}, statements: {type: integer},
         quote: {type: string}, sample: {type: array}, conversions: {type: array, items: {type: string}},
         warnings: {type: array, items: {type: string}}}
    Value:
      type: object
      required: [type]
      oneOf:
        - {properties: {type: {const: 'null'}}}
        - {required: [value], properties: {type: {const: integer}, value: {type: string, pattern: '^-?[0-9]{1,18}$'}}}
        - {required: [value], properties: {type: {const: float}, value: {type: number}}}
        - {required: [value], properties: {type: {const: text}, value: {type: string}}}
        - {required: [base64], properties: {type: {const: blob}, base64: {type: string, pattern: '^([A-Za-z0-9+/]{4})*$'}}}
    Statement:
      type: object
      required: [sql]
      properties:
        sql: {type: string}
        args: {type: array, items: {$ref: '#/components/schemas/Value'}}
        want_rows: {type: boolean}
    Batch:
      type: object
      required: [steps]
      properties: {steps: {type: array, items: {type: object, required: [stmt], properties: {stmt: {$ref: '#/components/schemas/Statement'}}}}}
    Pipeline:
      type: object
      required: [requests]
      properties:
        baton: {type: 'null', description: or that of the last answer}
        requests:
          type: array
          minItems: 1
          items:
            oneOf:
              - {type: object, required: [type], properties: {type: {enum: [close, get_autocommit]}}}
              - {type: object, required: [type, stmt], properties: {type: {const: execute}, stmt: {$ref: '#/components/schemas/Statement'}}}
              - {type: object, required: [type, batch], properties: {type: {const: batch}, batch: {$ref: '#/components/schemas/Batch'}}}
              - {type: object, required: [type, sql], properties: {type: {enum: [sequence, describe]}, sql: {type: string}}}
    PipelineResults:
      type: object
      required: [baton, base_url, results]
      properties:
        baton: {type: [string, 'null']}
        base_url: {type: 'null'}
        results: {type: array, items: {type: object, required: [type], properties: {type: {enum: [ok, error]}}}}
