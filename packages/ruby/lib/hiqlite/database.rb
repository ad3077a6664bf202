# frozen_string_literal: true

module Hiqlite
  # A SQLite3::Database whose exceptions have the modules of Hiqlite::Errors.
  class Database < SQLite3::Database
    # What prepare returns.
    class Statement < SQLite3::Statement
      def step
        @connection.with_typed_errors { super }
      end
    end

    # Outside a transaction, a write with RETURNING commits after its last row. The gem ignores a failure when it stops before that, as
    # get_first_value does. So the first step fetches all rows.
    class ReturningStatement < Statement
      def step
        @rows ||= [].tap { |rows| loop { rows << (super() || break) } }
        row = @rows.shift
        @ended = row.nil?
        row
      end

      def done?
        @rows ? @ended : super
      end

      def reset!
        @rows = nil
        super
      end
    end
    RETURNING = /\b(?:INSERT|REPLACE|UPDATE|DELETE)\b.*\bRETURNING\b/im.freeze
    private_constant :Statement, :ReturningStatement, :RETURNING

    def initialize(*)
      super
    rescue SQLite3::Exception => e
      detail = last_error
      raise Errors.mark(e, detail.to_s[/\Ahiqlite: (HQL_\w+):/, 1], detail)
    end

    def prepare(sql)
      kind = sql.to_s.b.match?(RETURNING) ? ReturningStatement : Statement
      statement = with_typed_errors { kind.new(self, sql) }
      return statement unless block_given?

      begin
        yield statement
      ensure
        statement.close unless statement.closed?
      end
    end

    def extended_result_codes=(on)
      @extended = on
      super
    end

    def with_typed_errors # :nodoc:
      yield
    rescue SQLite3::Exception, RuntimeError => e
      code = Errors.code_of(extended_errcode) if !e.is_a?(Error) && !closed? && e.message.b.start_with?(errmsg.b)
      raise code ? Errors.mark(e, code, last_error) : e
    end

    private

    # Of execute_batch2. Version 1 of the gem raises a RuntimeError here.
    def exec_batch(*)
      with_typed_errors { super }
    end

    # Extended codes are on only for this call, because programs compare Exception#code with primary codes.
    def extended_errcode
      before = @extended ||= false
      self.extended_result_codes = true
      errcode
    ensure
      self.extended_result_codes = before
    end

    # The text that SQLite has replaced. The extension keeps it for each thread.
    def last_error
      db = SQLite3::Database.new(':memory:')
      db.get_first_value('SELECT hql_last_error()')
    ensure
      db&.close
    end
  end
end
