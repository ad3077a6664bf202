// See event_stream.h.
#include "server/api/events/event_stream.h"

#include "base/text/json.h"
#include "server/http/reply.h"

namespace http {
namespace {

// An event without data only tells the client its position.
std::string position_text(base::Index position) { return "id: " + std::to_string(position.value) + "\n\n"; }

}  // namespace

void EventStream::begin(base::Index position) {
  begun_ = true;
  // Proxies must not collect what comes. A browser that has lost the connection waits for a second.
  answer_->begin(200,
                 {{"Content-Type", "text/event-stream"}, {"Cache-Control", "no-cache"}, {"X-Accel-Buffering", "no"}});
  answer_->add("retry: 1000\n" + position_text(position));
}

void EventStream::take(const changes::Event& event) {
  if (!changes::concerns(event, tables_) && !half_) return;
  half_ = event.more;
  std::string text = "data: " + changes::to_json(event, database_, tables_) + "\n";
  // Who is cut off in the middle of a commit gets all of it again.
  text += event.more ? "\n" : position_text(event.index);
  answer_->add(text);
}

void EventStream::idle(base::Index position) { answer_->add(":\n" + position_text(position)); }

void EventStream::end(const base::Error& why) {
  if (!begun_) return send_error(*answer_, why);
  answer_->add("event: end\ndata: {\"error\":" + base::json_string(base::to_string(why)) + "}\n\n");
  answer_->end();
}

void EventStream::refuse(const changes::Gap& gap) {
  std::string nodes;
  for (const node::MemberStatus& holder : gap.holders)
    nodes += (nodes.empty() ? "" : ",") + base::json_string(holder.api_addr);
  const std::string error =
      gap.why + (nodes.empty() ? "; " : "; ask one of `nodes`, which still had them a moment ago, or ") +
      "note `from` of this answer, read the tables again, and then ask for the changes from there";
  answer_->send(410, kJson,
                "{\"error\":" + base::json_string(error) + ",\"from\":" + std::to_string(gap.from.value) +
                    ",\"nodes\":[" + nodes + "]}\n");
}

}  // namespace http
