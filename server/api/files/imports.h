// The answers to POST /db/import and POST /db/load, whose bodies are on the disk. A reader thread.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "server/api/files/file_call.h"

namespace http {

// The answers of requests with an idempotency key: find_answer() and keep_answer() of server/service/answers.h.
struct KeptAnswers {
  std::function<std::optional<base::Bytes>(const std::string& key)> find;
  std::function<base::Status(sqlite3*, const std::string& key, base::Bytes answer)> keep;
};

void answer_import(FileCall& call, const KeptAnswers& answers);
// As rqlite: a statement that fails is a result, with status 200.
void answer_load(FileCall& call, const KeptAnswers& answers);

}  // namespace http
