# SQLite, replicated: every process is a node.
#
#   db = Hiqlite.open('app.db')   # a SQLite3::Database
require 'sqlite3'

module Hiqlite
  # The SQLite extension, for other drivers.
  EXTENSION = File.join(__dir__, 'libhiqlite.so')

  # Makes this process a node and returns its number. config: path of a TOML file, or JSON text with its keys; nil: $HQL_CONFIG, ./hiqlite.toml, else
  # one embedded node.
  def self.start(config = nil)
    unless @boot
      boot = SQLite3::Database.new(':memory:')
      boot.enable_load_extension(true)
      boot.load_extension(EXTENSION)
      @boot = boot
    end
    @node = config ? @boot.execute('SELECT hql_start(?)', [config])[0][0] : @boot.execute('SELECT hql_start()')[0][0]
  end

  # Opens a replicated database. Starts the node if nobody has.
  def self.open(name, **options)
    start unless @node
    SQLite3::Database.new("file:#{name}?vfs=hiqlite", **options)
  end
end
