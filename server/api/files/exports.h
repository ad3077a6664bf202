// The answers to /db/export and GET /db/backup. A reader thread.
#pragma once

#include "server/api/files/file_call.h"

namespace http {

void answer_export(FileCall& call);
void answer_backup(FileCall& call);

}  // namespace http
