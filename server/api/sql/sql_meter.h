// SqlMeter: between what statements return and the answer. It counts rows for the account of the user, and ends what is over the limits of that user
// or of the output. One thread at a time.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "exec/results.h"
#include "server/api/sql/sql_output.h"
#include "server/http/auth/caller.h"

namespace http {

class SqlMeter final : public exec::ResultSink {
 public:
  enum class Work : std::uint8_t {
    kReads,   // a statement ends with the first row that is too much
    kWrites,  // it has run, and is committed: the rows that are too many are left out
  };
  // All must outlive this object. Who may write and not read (`query`) gets no rows of what was written.
  SqlMeter(exec::ResultSink& next, SqlOutput& output, const Caller& caller, const std::string& database, Work work)
      : next_(next),
        output_(output),
        caller_(caller),
        work_(work),
        shows_rows_(work == Work::kReads || caller.may(Permission::kQuery, database)) {}
  ~SqlMeter() override { caller_.account().add_rows(rows_); }
  SqlMeter(const SqlMeter&) = delete;
  SqlMeter& operator=(const SqlMeter&) = delete;

  void columns(const std::vector<exec::Column>& columns) override;
  bool row(const std::vector<exec::Cell>& cells) override;
  void done(const exec::Done& done) override { over_.empty() ? next_.done(done) : end_over(); }
  void failed(const std::string& message) override;

 private:
  bool has_room_for(std::size_t more);
  void check_bytes(std::size_t more);
  void exceed(const std::string& limit);
  void end_over();

  exec::ResultSink& next_;
  SqlOutput& output_;
  const Caller& caller_;
  const Work work_;
  const bool shows_rows_;
  std::uint64_t rows_ = 0;
  std::string over_;  // why the current statement has no more rows
};

}  // namespace http
