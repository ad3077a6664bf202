// See changes_route.h.
#include "server/api/events/changes_route.h"

#include <algorithm>

#include "base/text/integer.h"
#include "exec/submit.h"
#include "pages/tx.h"
#include "server/api/events/event_stream.h"
#include "server/http/auth/caller.h"
#include "server/http/reply.h"

namespace http {
namespace {

using base::Code;
using base::Index;
using base::Result;
using changes::TableNames;

Result<std::optional<Index>> position_of(const Request& request) {
  std::string text = request.parameter("from");
  if (text.empty()) text = request.header("last-event-id");
  if (text.empty()) return std::optional<Index>();
  const auto number = base::parse_integer<std::uint64_t>(text);
  if (!number)
    return base::make_error(Code::kArgument,
                            "from=" + text + " is no position; send the `id` of the last event, or nothing");
  return std::optional(Index(*number));
}

TableNames names_in(const std::string& list) {
  TableNames out;
  for (std::size_t begin = 0; begin < list.size();) {
    const std::size_t end = std::min(list.find(',', begin), list.size());
    if (end > begin) out.insert(list.substr(begin, end - begin));
    begin = end + 1;
  }
  return out;
}

}  // namespace

void answer_changes(node::Node& node, changes::Feeds& feeds, const Request& request, const SharedAnswer& answer) {
  const std::string database = request.has("db") ? request.parameter("db") : node.config().filename_db;
  if (const auto valid = pages::valid_database_name(database); !valid)
    return send_error(*answer, 400, valid.error().message);
  if (const auto refusal = admit(request, request.permission, database, 1)) return send_refusal(*answer, *refusal);
  const Format format = format_of_answer(request);
  if (request.method == "HEAD") return answer->send(200, EventStream::content_type(format), "");
  const auto from = position_of(request);
  if (!from) return send_error(*answer, 400, from.error().message);
  const auto stream =
      std::make_shared<EventStream>(answer, database, names_in(request.parameter("tables")), *from, format);
  exec::when_known(node, database, {}, node.now() + node.commit_timeout(),
                   [&feeds, database, stream](const base::Status& known) {
                     known ? feeds.listen_from(database, stream) : stream->end(known.error());
                   });
}

}  // namespace http
