// EventStream: a client of GET /changes, which gets server-sent events (html.spec.whatwg.org, "Server-sent events"), or the same as
// objects of MessagePack. docs/guides/cdc.md says what clients see. Thread of the feed.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "server/api/sql/media_type.h"
#include "server/changes/consumer.h"
#include "server/http/request.h"

namespace http {

class EventStream final : public changes::Consumer {
 public:
  EventStream(std::shared_ptr<Answer> answer, std::string database, changes::TableNames tables,
              std::optional<base::Index> from, Format format)
      : answer_(std::move(answer)),
        database_(std::move(database)),
        tables_(std::move(tables)),
        from_(from),
        format_(format) {}

  static const char* content_type(Format format) {
    return format == Format::kMessagePack ? kMsgpack : "text/event-stream";
  }

  [[nodiscard]] std::optional<base::Index> from() const override { return from_; }
  void begin(base::Index position) override;
  [[nodiscard]] bool ready() override { return answer_->has_room(); }
  void take(const changes::Event& event) override;
  void idle(base::Index position) override;
  void end(const base::Error& why) override;
  void refuse(const changes::Gap& gap) override;
  [[nodiscard]] bool gone() override { return answer_->gone(); }

 private:
  [[nodiscard]] bool is_msgpack() const { return format_ == Format::kMessagePack; }

  const std::shared_ptr<Answer> answer_;  // shared with the server
  const std::string database_;
  const changes::TableNames tables_;
  const std::optional<base::Index> from_;
  const Format format_;
  bool begun_ = false;
  bool half_ = false;  // of a commit: its last part must come
};

}  // namespace http
