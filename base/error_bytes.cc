// See base/error_bytes.h. On the wire a code is its number, which never changes. Its place in the table may change.
#include "base/error_bytes.h"

#include <utility>

#include "base/text/error_text.h"

namespace base {

void write_error(Writer& out, const Error& error) {
  out.u16(static_cast<std::uint16_t>(code_info(error.code).number));
  out.u32(static_cast<std::uint32_t>(error.sqlite_code));
  out.text(error.message);
}

Error read_error(Reader& in) {
  const int number = in.u16();
  Error error;
  for (int i = 0; i < code_count(); ++i)
    if (code_info(code_at(i)).number == number) error.code = code_at(i);
  error.sqlite_code = static_cast<int>(in.u32());
  error.message = in.text();
  return restore_facts(std::move(error));
}

}  // namespace base
