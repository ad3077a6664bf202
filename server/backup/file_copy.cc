// See file_copy.h.
#include "server/backup/file_copy.h"

namespace backup {

using base::Code;
using base::Result;
using base::Status;

Status copy_file(base::Env& env, const std::string& from, const std::string& to, bool durable) {
  HQL_ASSIGN(in, FileInput::open(env, from));
  HQL_ASSIGN(out, FileOutput::create(env, to));
  HQL_TRY(copy(*in, *out));
  return durable ? out->sync() : base::ok();
}

Status copy(Input& from, Output& to) {
  base::Bytes piece(kPieceSize);
  for (;;) {
    HQL_ASSIGN(size, from.read(piece));
    if (size == 0) return {};
    HQL_TRY(to.write(base::ByteView(piece).first(size)));
  }
}

Result<std::unique_ptr<FileOutput>> FileOutput::create(base::Env& env, const std::string& path) {
  HQL_ASSIGN(file, env.open(path, base::OpenMode::kCreate));
  HQL_TRY(file->truncate(0));
  return std::make_unique<FileOutput>(std::move(file));
}

Status FileOutput::write(base::ByteView bytes) {
  HQL_TRY(file_->write(size_, bytes));
  size_ += bytes.size();
  return {};
}

Result<std::unique_ptr<FileInput>> FileInput::open(base::Env& env, const std::string& path) {
  HQL_ASSIGN(file, env.open(path, base::OpenMode::kReadOnly));
  return std::make_unique<FileInput>(std::move(file), path);
}

Result<std::size_t> FileInput::read(base::MutableByteView out) {
  HQL_ASSIGN(size, file_->read(at_, out));
  at_ += size;
  return size;
}

Status Input::read_all(base::MutableByteView out) {
  HQL_ASSIGN(size, read(out));
  if (size == out.size()) return {};
  return base::make_error(Code::kCorrupt, name() + " is damaged: its end is missing");
}

}  // namespace backup
