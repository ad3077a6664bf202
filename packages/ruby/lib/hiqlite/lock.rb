# frozen_string_literal: true

module Hiqlite
  # A lock of the cluster; see Hiqlite.lock. Each has its own connection, so threads exclude each other, and closing it frees the lock.
  class Lock
    # The sqlite3 gem keeps Ruby's global lock: hql_lock() would stop all threads, also the one that holds the lock. So a wait polls.
    POLL_S = (0.005..0.1).freeze
    private_constant :POLL_S

    # token: the fencing token, which grows with each grant.
    attr_reader :key, :token

    def initialize(key)
      @key = key.to_s
    end

    # Makes the open transaction of `db` commit only while this lock is held; else its COMMIT raises Errors::Fenced.
    def fence(db)
      db.execute('SELECT hql_fence(?, ?)', [key, token])
      nil
    end

    # Restarts the time to live, or sets a new one in seconds. Raises Errors::LockLost.
    def renew(ttl = nil)
      ask('SELECT hql_lock_renew(?, ?, ?)', token, milliseconds(ttl))
      nil
    end

    # Asks a quorum.
    def held?
      !@db.closed? && ask('SELECT hql_lock_check(?, ?)', token) == 1
    end

    def hold(ttl, timeout) # :nodoc:
      @db = Database.new(':memory:')
      acquire(ttl, timeout)
      begin
        yield self
      rescue Exception # rubocop:disable Lint/RescueException
        failed = true
        raise
      ensure
        # The error of the block says what was applied, so it takes precedence.
        lost = release
        (failed ? warn(lost.message) : raise(lost)) if lost
      end
    ensure
      @db&.close
    end

    private

    def acquire(ttl, timeout)
      raise ArgumentError, "hiqlite: timeout #{timeout}: expected seconds from 0, or nil" unless timeout.nil? || timeout >= 0

      deadline = now + (timeout || Float::INFINITY)
      pause = POLL_S.min
      until (@token = ask('SELECT hql_try_lock(?, ?)', milliseconds(ttl)))
        left = deadline - now
        raise error(SQLite3::BusyException, 'HQL_TIMEOUT', "was held by others for all of #{timeout} s") unless left.positive?

        sleep([pause, left].min)
        pause = (2 * pause).clamp(POLL_S)
      end
    end

    # Every failure is LockLost. A code such as HQL_NO_QUORUM would tell the caller that the work of its block was not applied.
    def release
      lost('was lost before its release') unless ask('SELECT hql_unlock(?, ?)', token) == 1
    rescue SQLite3::Exception => e
      lost("may have been lost: its release failed (#{e.message})")
    end

    def lost(what)
      error(SQLite3::ConstraintException, 'HQL_LOCK_LOST', "with token #{token} #{what}")
    end

    def error(kind, code, what)
      Errors.mark(kind.new("hiqlite: #{code}: lock \"#{key}\" #{what}"), code)
    end

    def ask(sql, *more)
      @db.execute(sql, [key, *more])[0][0]
    end

    def milliseconds(seconds)
      seconds && (seconds * 1000).ceil
    end

    def now
      Process.clock_gettime(Process::CLOCK_MONOTONIC)
    end
  end
end
