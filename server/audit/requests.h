// Turns HTTP logins, and the routes that server/api_server_routes.cc marks, into entries of the audit log.
#pragma once

#include <memory>

#include "node/config/config.h"
#include "server/audit/log.h"
#include "server/http/auditor.h"

namespace audit {

// The values of http::Route::audit.
inline constexpr char kExport[] = "export";
inline constexpr char kImport[] = "import";
inline constexpr char kRemove[] = "member_remove";
inline constexpr char kCancel[] = "cancel";

// Null: the log is off. `config` must outlive the result.
std::shared_ptr<http::Auditor> make_auditor(const SharedLog& log, const node::Config& config);

}  // namespace audit
