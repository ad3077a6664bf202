// The answers of requests that have an idempotency key are entries of this cache: the transaction that applies a request puts them, and they
// are there for an hour (server/service/answers.h). They are no cache for anybody else: to clear, to limit and to evict
// leaves them alone, and SQL functions do
// not take this name. What the cluster remembers of streams of changes is there too (server/changes/followed.h), under keys that no request has.
#pragma once

#include <string>

namespace cache {

inline constexpr char kAnswers[] =
    "\x01"
    "answers";
inline constexpr char kFollowed[] =
    "\x01"
    "followed";  // the key is there: somebody follows the changes of a database
// What belongs to one cluster, and so returns with no restore (server/cluster/).
inline constexpr char kOfCluster[] =
    "\x01"
    "cluster ";
inline bool is_answers(const std::string& cache) { return cache == kAnswers; }

}  // namespace cache
