// Short ways to answer with JSON. Any thread.
#pragma once

#include <string>

#include "base/result.h"
#include "server/http/refusal.h"
#include "server/http/request.h"

namespace http {

inline constexpr char kJson[] = "application/json; charset=utf-8";

// {"error": "<why>"}; bytes of `why` that are not UTF-8 become U+FFFD.
std::string error_body(const std::string& why);
// The same for a request that did not get to its handler: {"error": "<why>", "message": "<why>"}. libSQL's clients look for the second.
std::string refusal_body(const std::string& why);
// Answers with it. `why` says what was wrong, whether something was applied, and what to do next.
void send_error(Answer& answer, int status, const std::string& why);
// "hiqlite: HQL_...: ..." with the status that fits its code.
void send_error(Answer& answer, const base::Error& error);
// After Answer::hold() has said no, before anything ran.
base::Error no_room_for_request();
int status_of(const base::Error& error);
void send_refusal(Answer& answer, const Refusal& refusal);

}  // namespace http
