// JSON answers; see server/http/reply.h.
#include "server/http/reply.h"

#include <utility>

#include "base/error_facts.h"
#include "base/text/json.h"

namespace http {

std::string error_body(const std::string& why) { return "{\"error\":" + base::json_string(why) + "}\n"; }

std::string refusal_body(const std::string& why) {
  const std::string text = base::json_string(why);
  return "{\"error\":" + text + ",\"message\":" + text + "}\n";
}

void send_error(Answer& answer, int status, const std::string& why) { answer.send(status, kJson, error_body(why)); }

void send_error(Answer& answer, const base::Error& error) {
  answer.note_failure(error.code);
  send_error(answer, status_of(error), base::to_string(error));
}

void send_refusal(Answer& answer, const Refusal& refusal) {
  std::map<std::string, std::string> headers = refusal.headers;
  headers["Content-Type"] = "application/json";  // libSQL's clients compare the whole header
  answer.send_with(refusal.status, std::move(headers), refusal_body(refusal.why));
}

base::Error no_room_for_request() {
  return base::with_facts(
      {base::Code::kBusy, "too many large requests are under way; nothing was applied, try again later"},
      {.states_outcome = true});
}

int status_of(const base::Error& error) {
  using base::Code;
  // After a 503 the client would send its cancelled request again. A node that stops also interrupts.
  if (error.code == Code::kInterrupted && base::facts_of(error).cancelled) return 409;
  switch (error.code) {
    case Code::kArgument:
    case Code::kMisuse:
    case Code::kProtocol:
    case Code::kRefused:
    case Code::kSql:
      return 400;
    case Code::kAuth:
    case Code::kPermission:
      return 403;
    case Code::kNotFound:
    case Code::kDropped:
      return 404;
    case Code::kExists:
    case Code::kLockLost:
    case Code::kFenced:
      return 409;
    case Code::kTooLarge:
      return 413;
    case Code::kNotStarted:
    case Code::kStopped:
    case Code::kNoQuorum:
    case Code::kWaitingForNodes:
    case Code::kBusy:
    case Code::kLeaseLost:
    case Code::kNotLeader:
    case Code::kLearner:
    case Code::kPoisoned:
    case Code::kSuperseded:
    case Code::kInterrupted:
      return 503;
    case Code::kTimeout:
    case Code::kUnknownOutcome:
      return 504;
    case Code::kFull:
      return 507;
    default:
      return 500;
  }
}

}  // namespace http
