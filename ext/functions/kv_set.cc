// hql_kv_scan(prefix): the keys of the key/value store that begin with a text, in their order; hql_kv_siblings(key): the values of one key that were
// written at the same time (docs/reference/sql.md). Both ask the nodes for some rows at a time. SQL threads.
#include <memory>
#include <utility>

#include "client/rpc/kv_call.h"
#include "ext/functions/sql_function.h"
#include "ext/functions/table_function.h"
#include "kv/siblings.h"

namespace ext {
namespace {

enum class Column : std::uint8_t { kKey, kValue, kVersion, kExpiresInMs, kCopies, kAsked };
constexpr Column kScanColumns[] = {Column::kKey, Column::kValue, Column::kExpiresInMs, Column::kCopies, Column::kAsked};
constexpr Column kSiblingColumns[] = {Column::kValue, Column::kVersion, Column::kExpiresInMs, Column::kCopies,
                                      Column::kAsked};

class KvTableRows final : public TableRows {
 public:
  KvTableRows(const Column* columns, const TableCall& call)
      : columns_(columns), target_(call.caller->target()), asked_(call.text(0)) {
    // An argument NULL is the condition `prefix = NULL`, which no row meets.
    const bool is_null = call.argument(0) != nullptr && sqlite3_value_type(call.argument(0)) == SQLITE_NULL;
    // Without a key, the siblings of every key are meant, or of none: neither has an answer.
    rows_.more = !is_null && (!asked_.empty() || columns_ != kSiblingColumns);
  }

  base::Result<bool> next() override {
    if (++at_ < rows_.rows.size()) return true;
    if (!rows_.more) return false;
    const std::string after = rows_.rows.empty() ? "" : rows_.rows.back().key;
    const std::string prefix = columns_ == kSiblingColumns ? kv::siblings_of(asked_) : asked_;
    HQL_ASSIGN(reply, target_->ask({.op = rpc::Op::kKvScan, .text = prefix, .key = after}));
    HQL_ASSIGN(rows, rpc::decode_kv_rows(reply));
    rows_ = std::move(rows);
    at_ = 0;
    return !rows_.rows.empty();
  }

  void give(sqlite3_context* context, int column) const override {
    const rpc::KvRow& row = rows_.rows[at_];
    switch (columns_[column]) {
      case Column::kKey:
        return give_text(context, row.key);
      case Column::kValue:
        return give_value(context, row.value);
      case Column::kVersion:
        return give_text(context, std::string(kv::version_of(row.key)));
      case Column::kExpiresInMs:
        if (row.expires_in_ms) sqlite3_result_int64(context, *row.expires_in_ms);
        return;
      case Column::kCopies:
        return sqlite3_result_int(context, row.copies);
      case Column::kAsked:
        return give_text(context, asked_);
    }
  }

 private:
  const Column* const columns_;
  const std::shared_ptr<const Target> target_;
  const std::string asked_;
  rpc::KvRows rows_;
  std::size_t at_ = 0;
};

base::Result<std::unique_ptr<TableRows>> open_kv(const TableFunction& function, const TableCall& call) {
  return std::unique_ptr<TableRows>(std::make_unique<KvTableRows>(static_cast<const Column*>(function.details), call));
}

constexpr TableFunction kScan = {
    .name = "hql_kv_scan",
    .schema = "CREATE TABLE x(key TEXT, value, expires_in_ms INTEGER, copies INTEGER, prefix TEXT HIDDEN)",
    .columns = 4,
    .arguments = 1,
    .open = open_kv,
    .details = kScanColumns,
    .sorted = true};
constexpr TableFunction kSiblings = {
    .name = "hql_kv_siblings",
    .schema = "CREATE TABLE x(value, version TEXT, expires_in_ms INTEGER, copies INTEGER, key TEXT HIDDEN)",
    .columns = 4,
    .arguments = 1,
    .open = open_kv,
    .details = kSiblingColumns};

}  // namespace

base::Status register_kv_sets(Caller& caller) {
  HQL_TRY(register_table_function(caller, kScan));
  return register_table_function(caller, kSiblings);
}

}  // namespace ext
