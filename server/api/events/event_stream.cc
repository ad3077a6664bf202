// See event_stream.h.
#include "server/api/events/event_stream.h"

#include "base/text/json.h"
#include "base/text/msgpack_writer.h"
#include "server/http/reply.h"

namespace http {
namespace {

// An event without data only tells the client its position.
std::string position_text(base::Index position) { return "id: " + std::to_string(position.value) + "\n\n"; }

// {name: value}
std::string packed_member(const char* name, const base::Value& value) {
  base::MsgpackWriter out;
  out.begin_object().key(name).value(value).end_object();
  return out.take();
}

std::string packed_position(base::Index position) {
  return packed_member("id", static_cast<std::int64_t>(position.value));
}

}  // namespace

void EventStream::begin(base::Index position) {
  begun_ = true;
  // Proxies must not collect what comes. A browser that has lost the connection waits for a second.
  answer_->begin(200,
                 {{"Content-Type", content_type(format_)}, {"Cache-Control", "no-cache"}, {"X-Accel-Buffering", "no"}});
  answer_->add(is_msgpack() ? packed_position(position) : "retry: 1000\n" + position_text(position));
}

void EventStream::take(const changes::Event& event) {
  if (!changes::concerns(event, tables_) && !half_) return;
  half_ = event.more;
  // Only the last part has the position: who is cut off in the middle of a commit gets all of it again.
  if (is_msgpack())
    return answer_->add(changes::to_msgpack(event, database_, tables_) +
                        (event.more ? "" : packed_position(event.index)));
  std::string text = "data: " + changes::to_json(event, database_, tables_) + "\n";
  text += event.more ? "\n" : position_text(event.index);
  answer_->add(text);
}

void EventStream::idle(base::Index position) {
  answer_->add(is_msgpack() ? packed_position(position) : ":\n" + position_text(position));
}

void EventStream::end(const base::Error& why) {
  if (!begun_) return send_error(*answer_, why);
  const std::string error = base::to_string(why);
  answer_->add(is_msgpack() ? packed_member("error", error) : "event: end\ndata: " + error_body(error) + "\n");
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
