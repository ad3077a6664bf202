// The answers to POST /db/import and POST /db/load, whose bodies are on the disk. A reader thread.
#pragma once

#include "server/api/files/file_call.h"

namespace http {

void answer_import(FileCall& call);
// As rqlite: a statement that fails is a result, with status 200.
void answer_load(FileCall& call);

}  // namespace http
