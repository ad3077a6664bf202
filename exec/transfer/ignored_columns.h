// IgnoredColumns: finds the names in the option `ignore` that a file lacks. One thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/text/ascii.h"
#include "exec/transfer/options.h"
#include "exec/transfer/report.h"

namespace exec::transfer {

class IgnoredColumns {
 public:
  // The empty name stands for any field without a name, so it is never missing.
  explicit IgnoredColumns(const ImportOptions& options) : missing_(options.ignore) { mark_found(""); }

  void mark_found(std::string_view name) {
    std::erase_if(missing_, [name](const std::string& each) { return base::equals_ignoring_case(each, name); });
  }

  // `searched`: what was read, such as "the file".
  void warn_of_missing(const char* searched, Warnings& warnings) const {
    for (const std::string& name : missing_)
      warnings.add("the option `ignore` names " + cited(name) + ", but " + searched +
                   " has no such column; spell it as the file does");
  }

 private:
  std::vector<std::string> missing_;
};

}  // namespace exec::transfer
