// The items of an event (server/changes/event.h) as MessagePack. A feed keeps them once for all consumers, as JSON, which holds every
// value exactly. Only consumers that want MessagePack pay for the conversion. Any thread.
#pragma once

#include <string_view>

#include "base/text/msgpack_writer.h"

namespace changes {

// `json`: an EventItem. {"$blob":...} becomes bin, and {"$text":...} becomes str.
// `value_depth`: how many objects enclose an SQL value. Above that depth, "$blob" is the name of a column.
void write_as_msgpack(base::MsgpackWriter& out, std::string_view json, int value_depth);

}  // namespace changes
