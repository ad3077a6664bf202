# SQLite, replicated: every process is a node.
#
#   db = Hiqlite.open('app.db')   # a SQLite3::Database
require 'json'
require 'sqlite3'
require_relative 'hiqlite/errors'
require_relative 'hiqlite/database'
require_relative 'hiqlite/lock'

module Hiqlite
  # The SQLite extension, for other drivers.
  EXTENSION = File.join(__dir__, 'libhiqlite.so')

  # Makes this process a node and returns its number. config: path of a TOML file, or a Hash or JSON text with its keys; nil: $HQL_CONFIG,
  # ./hiqlite.toml, else a single node.
  def self.start(config = nil)
    unless @boot
      boot = Database.new(':memory:')
      boot.enable_load_extension(true)
      boot.load_extension(EXTENSION)
      @boot = boot
    end
    config = JSON.generate(config) if config.is_a?(Hash)
    @node = config ? @boot.execute('SELECT hql_start(?)', [config.to_s])[0][0] : @boot.execute('SELECT hql_start()')[0][0]
  end

  # Opens a replicated database. Starts the node if nobody has. consistency: the read consistency, 'local', 'bounded:500', 'current' or 'linearizable'.
  # at: a time, such as '2026-12-01T10:00:00Z': the database as it was then. pipeline: group commit, 'safe', 'full' or 'off'; with 'full',
  # what a transaction reads counts only once its COMMIT has succeeded. options: those of SQLite3::Database.new.
  def self.open(name, consistency: nil, at: nil, pipeline: nil, **options)
    start unless @node
    extra = { consistency: consistency, at: at, pipeline: pipeline }.compact.map { |key, value| "&#{key}=#{escape(value)}" }.join
    Database.new("file:#{escape(name)}?vfs=hiqlite#{extra}", options)
  end

  # Holds a lock of the cluster during the block, which gets a Lock; returns its value. The lock ends by itself after `ttl` seconds. It is not
  # reentrant. Raises Errors::Timeout if others hold it for all of `timeout` seconds (nil: no limit), and Errors::LockLost at the end of the
  # block if it was not held until then. An exception of the block takes precedence.
  def self.lock(key, ttl: nil, timeout: nil, &block)
    raise ArgumentError, 'hiqlite: Hiqlite.lock needs a block' unless block

    start unless @node
    Lock.new(key).hold(ttl, timeout, &block)
  end

  def self.escape(text)
    text.to_s.b.gsub(/[^\w.:-]/) { |byte| format('%%%02X', byte.ord) }
  end
  private_class_method :escape
end
