// A request that is one write and nothing else needs no stream. The leader runs it as it runs hql_execute(): in a group with others that wait, and
// exactly once, also when leaders change meanwhile. Any thread.
#pragma once

#include <string>

#include "base/result.h"
#include "node/node.h"
#include "server/api/hrana/body.h"
#include "server/http/request.h"

namespace http::hrana {

// The statement, when `body` has only that, or that and what ends its stream: it surely changes rows. Else null.
Statement* single_write(Body& body);
// What `statement` did, as StatementResult writes it. Errors: the statement's own, and those of node::Node::execute().
base::Result<std::string> result_of(const Statement& statement, const base::Result<node::ExecuteReply>& reply,
                                    const Answer& client);
// The answer to a pipeline for such a `body`.
std::string results_of(const Body& body, const base::Result<std::string>& result);

}  // namespace http::hrana
