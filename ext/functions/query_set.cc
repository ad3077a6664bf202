// hql_query(sql[, parameters[, level]]): the rows of a SELECT, each as a JSON object, read with the freshness that the caller wants
// (vfs/read_level.h). The statement runs on a connection of its own to the same database, on this node (ext/functions/query_connections.h).
// A process without a node asks one for all rows at once. SQL threads.
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "base/text/repeated_keys.h"
#include "exec/connection.h"
#include "exec/json.h"
#include "exec/rows.h"
#include "ext/functions/caller.h"
#include "ext/functions/query_connections.h"
#include "ext/functions/sql_function.h"
#include "ext/functions/table_function.h"
#include "vfs/boundary.h"
#include "vfs/shim.h"

namespace ext {
namespace {

using base::Code;
using base::Status;

enum Argument : int { kSql, kParameters, kLevel };

class QueryRows final : public TableRows {
 public:
  explicit QueryRows(const TableCall& call) : call_(call) {}
  // Ends the statement, and keeps its connection for the caller's next one.
  ~QueryRows() override {
    statement_.reset();
    if (!connection_.sandbox) return;
    vfs::boundary(SQLITE_NOMEM, [&] {
      keep_query_connection(call_.table, std::move(connection_));
      return SQLITE_OK;
    });
  }
  QueryRows(const QueryRows&) = delete;
  QueryRows& operator=(const QueryRows&) = delete;

  Status open() {
    HQL_TRY(refuse_full_text(call_.db, "hql_query", "'.'hql_query'"));  // content=hql_query
    source_.sql = call_.text(kSql);
    if (source_.sql.empty())
      return base::make_error(Code::kArgument, "hql_query(sql[, parameters[, level]]): the statement is missing");
    const std::string parameters = call_.text(kParameters);
    HQL_ASSIGN(values, exec::parameters_of_json(parameters.empty() ? "[]" : parameters,
                                                "hql_query(): argument 2 (parameters)"));
    source_.params = std::move(values);
    const auto target = call_.caller->target();
    return target->is_remote() ? fetch(*target) : prepare(*target);
  }

  base::Result<bool> next() override {
    ++number_;
    if (statement_) return connection_.sandbox->step(statement_.get());
    begin_ = number_ == 1 ? 0 : end_ + 1;
    end_ = fetched_.find('\n', begin_);
    return end_ != std::string::npos;
  }

  void give(sqlite3_context* context, int column) const override {
    if (column == 0) return sqlite3_result_int64(context, number_);
    if (column > 1) return give_text(context, call_.text(column - 2));
    if (!statement_) return give_row(context, fetched_.substr(begin_, end_ - begin_));
    base::JsonText row;
    exec::write_row(row, statement_.get());
    give_row(context, row.take());
  }

 private:
  void give_row(sqlite3_context* context, std::string row) const {
    const std::size_t size = row.size();
    if (may_repeat_names_) row = base::number_repeated_keys(std::move(row), base::PlainKey::kAll);
    may_repeat_names_ = row.size() != size;
    give_text(context, row);
  }

  [[nodiscard]] std::string level() const {
    std::string given = call_.text(kLevel);
    return given.empty() ? vfs::to_string(call_.caller->read_level()) : given;
  }

  Status fetch(const Target& target) {
    exec::Request request{.kind = exec::RequestKind::kReturning, .statements = {}};
    request.statements.push_back(std::move(source_));
    HQL_ASSIGN(rows,
               target.ask({rpc::Op::kQuery, target.database, 0, target.timeout_ms, exec::encode(request), level()}));
    fetched_ = base::text_of(rows);
    return {};
  }

  Status prepare(const Target& target) {
    HQL_ASSIGN(node, target.node_with_files());
    const std::string wanted = level();
    HQL_TRY(vfs::parse_read_level(wanted));
    HQL_ASSIGN(connection,
               take_query_connection(call_.table, exec::uri_of(target.database, node) + "&mode=ro", wanted));
    connection_ = std::move(connection);
    auto statement = connection_.sandbox->prepare(source_.sql);
    if (!statement && statement.error().code == Code::kRefused)
      return base::make_error(Code::kRefused, "hql_query() only reads its database (" + statement.error().message +
                                                  "); run this as a statement of your own");
    if (!statement) return statement.error();
    statement_ = std::move(*statement);
    if (!statement_ || sqlite3_stmt_readonly(statement_.get()) == 0)
      return base::make_error(Code::kArgument, "hql_query() only reads; write with plain SQL or hql_execute()");
    return exec::bind_all(statement_.get(), source_);
  }

  const TableCall& call_;
  QueryConnection connection_;
  exec::Statement source_;    // its parameters are bound
  base::Compiled statement_;  // null: the rows are from a node of another host
  std::string fetched_;       // all of those, one on each line
  std::size_t begin_ = 0;     // of the present row in it, and its end
  std::size_t end_ = 0;
  sqlite3_int64 number_ = 0;              // of the row
  mutable bool may_repeat_names_ = true;  // the first row tells it for all
};

base::Result<std::unique_ptr<TableRows>> open_query(const TableFunction&, const TableCall& call) {
  auto rows = std::make_unique<QueryRows>(call);
  HQL_TRY(rows->open());
  return std::unique_ptr<TableRows>(std::move(rows));
}

constexpr TableFunction kQuery = {
    .name = "hql_query",
    .schema = "CREATE TABLE x(idx INTEGER, row TEXT, sql TEXT HIDDEN, parameters TEXT HIDDEN, level TEXT HIDDEN)",
    .columns = 2,
    .arguments = 3,
    .open = open_query,
    .direct_only = true,  // a view or a trigger of a foreign file must not run SQL on the cluster's database
    .forget = close_query_connection};

}  // namespace

Status register_query(Caller& caller) {
  static std::once_flag watched;
  std::call_once(watched, watch_query_connections);
  return register_table_function(caller, kQuery);
}

}  // namespace ext
