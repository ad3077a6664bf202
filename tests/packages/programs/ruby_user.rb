# frozen_string_literal: true

# A user of the gem, as node 1 of three. See tests/packages/languages.py.
require 'hiqlite'

Errors = Hiqlite::Errors
$stdout.sync = true

def ask(request)
  puts "? #{request}"
  $stdin.gets.chomp
end

def equal(got, wanted)
  raise "got #{got.inspect}, wanted #{wanted.inspect}" unless got == wanted
end

# The exception must be each of the kinds.
def raises(*kinds, outcome: nil)
  yield
rescue *kinds => e
  equal [kinds.select { |kind| e.is_a?(kind) }, Hiqlite.outcome(e)], [kinds, outcome]
  e
else
  raise "no #{kinds}"
end

def insert_fenced(db, lock, value)
  db.transaction do
    lock.fence(db)
    db.execute('INSERT INTO t VALUES (?)', [value])
  end
end

equal Hiqlite.start(ARGV[0]), 1
db = Hiqlite.open('app.db')
db.busy_timeout = 30_000
db.execute_batch('SELECT hql_wait_healthy(); CREATE TABLE t(v UNIQUE)')
equal Hiqlite.open('app.db', results_as_hash: true).get_first_row('SELECT 7 AS v')['v'], 7

error = raises(Errors::Argument, Hiqlite::Error, SQLite3::SQLException) { db.execute('SELECT hql_lock()') }
equal [error.hql_code, error.code], ['HQL_ARGUMENT', 1]
raises(Errors::Argument) { db.prepare('SELECT hql_lock()') { |statement| statement.execute.to_a } }
raises(Errors::Argument, SQLite3::SQLException) { Hiqlite.open('plain#.db') }
equal raises(Errors::Argument) { Hiqlite.open('app.db', pipeline: 'fast') }.detail.include?('safe, full or off'), true
equal raises(SQLite3::ConstraintException) { db.execute('INSERT INTO t VALUES (1), (1)') }.is_a?(Hiqlite::Error), false
equal Hiqlite.outcome(Errors.mark(SQLite3::IOException.new, Errors.code_of(19_978))), :committed

# A deferred foreign key makes the commit fail after the rows.
db.execute_batch('PRAGMA foreign_keys = ON; CREATE TABLE late(v REFERENCES t(v) DEFERRABLE INITIALLY DEFERRED)')
raises(SQLite3::ConstraintException) { db.get_first_value('INSERT INTO late VALUES (?) RETURNING v', ['orphan']) }
db.prepare('INSERT INTO late VALUES (NULL), (NULL) RETURNING rowid') do |insert|
  equal [insert.execute.next, insert.execute.to_a], [[1], [[3], [4]]]
end

waiter = nil
first = Hiqlite.lock('a') do |lock|
  equal ask("sql SELECT hql_try_lock('a')"), 'null'
  raises(Errors::Timeout, SQLite3::BusyException, outcome: :not_applied) { Hiqlite.lock('a', timeout: 0.02) { nil } }
  waiter = Thread.new { Hiqlite.lock('a', &:token) }
  Thread.pass until waiter.stop?
  lock.renew
  equal lock.held?, true
  insert_fenced(db, lock, 'fenced')
  lock.token
end
equal waiter.value > first, true
raises(KeyError) { Hiqlite.lock('a') { raise KeyError } }
equal ask('sql SELECT count(*) FROM hql_locks'), '0'

raises(Errors::LockLost) { Hiqlite.lock('b', ttl: 1e-6) { break ask('until SELECT count(*) = 0 FROM hql_locks') } }
error = raises(Errors::Fenced, SQLite3::ConstraintException, outcome: :not_applied) do
  Hiqlite.lock('b', ttl: 1e-6) do |lock|
    ask('until SELECT count(*) = 0 FROM hql_locks')
    equal lock.held?, false
    raises(Errors::LockLost) { lock.renew(1) }
    insert_fenced(db, lock, 'late')
  end
end
equal error.detail.include?('lock "b" is not held'), true
raises(Errors::Fenced, outcome: :not_applied) { db.execute_batch2("BEGIN; SELECT hql_fence('b', 1); INSERT INTO t VALUES ('late'); COMMIT") }
equal ask('sql SELECT group_concat(v) FROM t'), '"fenced"'

fresh = Hiqlite.open('app.db', consistency: 'linearizable')
raises(Errors::LockLost) do
  Hiqlite.lock('c') do
    raises(Errors::UnknownOutcome, SQLite3::IOException, outcome: :unknown) do
      db.transaction do
        db.execute("INSERT INTO t VALUES ('in doubt')")
        ask('cut')
      end
    end
    db.busy_timeout = 0
    raises(SQLite3::BusyException, outcome: :not_applied) { db.execute("INSERT INTO t VALUES ('refused')") }
    equal db.execute('SELECT count(*) FROM t'), [[1]]
    raises(Errors::NoQuorum, outcome: :not_applied) { fresh.execute('SELECT count(*) FROM t') }
  end
end
ask('heal')
