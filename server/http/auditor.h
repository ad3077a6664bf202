// What the HTTP server tells the audit log. server/audit/requests.cc decides what becomes a line.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/code.h"

namespace http {

struct Request;
struct Route;

// Follows the answer to one request. It is destroyed without ended() if that answer is abandoned. One thread at a time.
class AnswerWatch {
 public:
  virtual ~AnswerWatch() = default;
  virtual void admitted() = 0;
  virtual void failed(base::Code code) = 0;
  virtual void ended(int status) = 0;
};

class Auditor {
 public:
  virtual ~Auditor() = default;
  // On the loop of the server. `user`: "" unless the node knows that name. `status`: of the refusal; 0: the user is let in.
  virtual void login(const Request& request, const std::string& user, int status) = 0;
  // On the loop of the server, for a route with `audit`, also when the server refuses the request. Null: it is not audited.
  virtual std::unique_ptr<AnswerWatch> watch(const Route& route, const Request& request, const std::string& user) = 0;
  // Any thread. Each SQL text of a request, before it runs.
  virtual void look_at_sql(const Request& request, std::string_view sql) = 0;
};

}  // namespace http
