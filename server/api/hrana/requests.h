// Runs the requests of a client on its stream and writes what they did as the client reads it. On the thread of the stream.
#pragma once

#include <vector>

#include "base/result.h"
#include "server/api/hrana/body.h"
#include "server/api/hrana/stream.h"
#include "server/api/sql/sql_output.h"
#include "server/http/request.h"

namespace http::hrana {

// Appends the members of the response to `out`: "result":{...}; nothing for most requests. After an error, rewind `out`.
// `stream` is open; kClose closes it.
base::Status run_request(Stream& stream, StreamRequest& request, const Answer& client, base::JsonText& out);
// The same as an element of the results of a pipeline: {"type":"ok","response":{...}} or {"type":"error","error":{...}}.
void run_in_pipeline(Stream& stream, StreamRequest& request, const Answer& client, base::JsonText& out);
// Runs a batch and writes the entries of a cursor, one on each line. Waits for the client when it reads slowly.
void run_cursor(Stream& stream, std::vector<Step>& steps, SqlOutput& output);
// Whether these requests surely write nothing and commit no earlier write, by their SQL texts. Before they run.
bool only_reads(const Stream& stream, const std::vector<StreamRequest>& requests);

}  // namespace http::hrana
