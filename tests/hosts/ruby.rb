# gem install sqlite3
require 'sqlite3'

boot = SQLite3::Database.new(':memory:')
boot.enable_load_extension(true)
boot.load_extension('./libhiqlite')
boot.execute('SELECT hql_start()')

db = SQLite3::Database.new('file:app.db?vfs=hiqlite')
db.execute('CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, name TEXT)')
db.execute('INSERT INTO t(name) VALUES (?)', ['from Ruby'])
puts 'SQLite %s, rows %d' % db.execute('SELECT sqlite_version(), count(*) FROM t').first

# Each line of the input is a query. Print its value, or its error.
$stdin.each_line(chomp: true) do |sql|
  puts db.get_first_value(sql)
rescue SQLite3::Exception => e
  puts e.message
ensure
  $stdout.flush
end
