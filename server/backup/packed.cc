// See packed.h.
#include "server/backup/packed.h"

#include <sodium.h>
#include <zstd.h>

#include <algorithm>
#include <optional>

namespace backup {
namespace {

using base::Bytes;
using base::ByteView;
using base::Code;
using base::Result;
using base::Status;

constexpr int kLevel = 3;
constexpr std::size_t kPiece = std::size_t{64} << 10;
constexpr std::size_t kSealed = kPiece + crypto_secretstream_xchacha20poly1305_ABYTES;
constexpr std::string_view kMagic = "HQLE";
constexpr std::uint8_t kVersion = 1;

// As libsodium takes them.
template <class Container>
auto* raw(Container& bytes) {
  using Byte = std::conditional_t<std::is_const_v<std::remove_pointer_t<decltype(bytes.data())>>, const unsigned char,
                                  unsigned char>;
  return reinterpret_cast<Byte*>(bytes.data());
}

// Encrypts piece by piece.
class Sealing final : public Output {
 public:
  explicit Sealing(FileOutput& file) : file_(file) {}
  Status begin(const std::string& id, const Key& key) {
    if (sodium_init() < 0) return base::make_error(Code::kInternal, "libsodium cannot be used");
    Bytes header(crypto_secretstream_xchacha20poly1305_HEADERBYTES);
    crypto_secretstream_xchacha20poly1305_init_push(&state_, raw(header), raw(key));
    base::Writer out;
    out.raw(base::view_of(kMagic));
    out.u8(kVersion);
    out.u8(static_cast<std::uint8_t>(id.size()));
    out.raw(base::view_of(id));
    out.raw(header);
    return file_.write(out.view());
  }
  Status write(ByteView bytes) override {
    while (!bytes.empty()) {
      if (waiting_.size() == kPiece) HQL_TRY(seal(0));
      const std::size_t size = std::min(bytes.size(), kPiece - waiting_.size());
      waiting_.insert(waiting_.end(), bytes.begin(), bytes.begin() + static_cast<std::ptrdiff_t>(size));
      bytes = bytes.subspan(size);
    }
    return {};
  }
  Status finish() { return seal(crypto_secretstream_xchacha20poly1305_TAG_FINAL); }

 private:
  Status seal(unsigned char tag) {
    Bytes sealed(waiting_.size() + crypto_secretstream_xchacha20poly1305_ABYTES);
    crypto_secretstream_xchacha20poly1305_push(&state_, raw(sealed), nullptr, raw(waiting_), waiting_.size(), nullptr,
                                               0, tag);
    waiting_.clear();
    return file_.write(sealed);
  }
  FileOutput& file_;
  crypto_secretstream_xchacha20poly1305_state state_{};
  Bytes waiting_;  // at most one piece
};

struct FreeContext {
  void operator()(ZSTD_CCtx* context) const { ZSTD_freeCCtx(context); }
  void operator()(ZSTD_DCtx* context) const { ZSTD_freeDCtx(context); }
};

class Packer final : public PackedOutput {
 public:
  explicit Packer(std::unique_ptr<FileOutput> file) : file_(std::move(file)), context_(ZSTD_createCCtx()) {}
  Status begin(const Keys& keys) {
    if (!context_) return base::make_error(Code::kInternal, "zstd: no memory");
    ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_compressionLevel, kLevel);
    ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_checksumFlag, 1);
    if (keys.active().empty()) return {};
    HQL_ASSIGN(key, keys.find(keys.active()));
    sealing_.emplace(*file_);
    return sealing_->begin(keys.active(), key);
  }
  Status write(ByteView bytes) override { return compress(bytes, ZSTD_e_continue); }
  Result<std::uint64_t> finish() override {
    HQL_TRY(compress({}, ZSTD_e_end));
    if (sealing_) HQL_TRY(sealing_->finish());
    return file_->size();
  }

 private:
  Status compress(ByteView bytes, ZSTD_EndDirective what) {
    ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
    for (;;) {
      ZSTD_outBuffer out{buffer_.data(), buffer_.size(), 0};
      const std::size_t left = ZSTD_compressStream2(context_.get(), &out, &in, what);
      if (ZSTD_isError(left) != 0)
        return base::make_error(Code::kInternal, std::string("zstd: ") + ZSTD_getErrorName(left));
      const ByteView packed = ByteView(buffer_).first(out.pos);
      HQL_TRY(sealing_ ? sealing_->write(packed) : file_->write(packed));
      if (what == ZSTD_e_end ? left == 0 : in.pos == in.size) return {};
    }
  }
  std::unique_ptr<FileOutput> file_;
  std::unique_ptr<ZSTD_CCtx, FreeContext> context_;
  std::optional<Sealing> sealing_;
  Bytes buffer_ = Bytes(ZSTD_CStreamOutSize());
};

// Gives the bytes of the .zst file, decrypted when they have to be.
class Opened {
 public:
  explicit Opened(Input& file) : file_(file) {}
  Status begin(const Keys& keys) {
    Bytes start(kMagic.size() + 2);
    HQL_ASSIGN(size, file_.read(start));
    start.resize(size);
    if (size < kMagic.size() || base::text_of(ByteView(start).first(kMagic.size())) != kMagic) {
      plain_ = std::move(start);
      return {};
    }
    if (size < kMagic.size() + 2) return damaged();
    if (std::to_integer<std::uint8_t>(start[kMagic.size()]) != kVersion)
      return base::make_error(Code::kNewerFormat, file_.name() + ": a newer version has written this; use that one");
    Bytes id(std::to_integer<std::size_t>(start[kMagic.size() + 1]));
    HQL_TRY(file_.read_all(id));
    untried_key_ = base::text_of(id);
    const auto key = keys.find(untried_key_);
    if (!key) return base::make_error(key.error().code, file_.name() + ": " + key.error().message);
    Bytes header(crypto_secretstream_xchacha20poly1305_HEADERBYTES);
    HQL_TRY(file_.read_all(header));
    if (sodium_init() < 0 || crypto_secretstream_xchacha20poly1305_init_pull(&state_, raw(header), raw(*key)) != 0)
      return damaged();
    sealed_ = true;
    return {};
  }
  // The next bytes; none: it was the end.
  Result<Bytes> next() {
    if (!plain_.empty()) return std::exchange(plain_, {});
    Bytes piece(sealed_ ? kSealed : kPiece);
    HQL_ASSIGN(size, file_.read(piece));
    piece.resize(size);
    if (!sealed_) return piece;
    if (last_) return size == 0 ? Result<Bytes>(Bytes()) : damaged();
    if (size < crypto_secretstream_xchacha20poly1305_ABYTES) return damaged();
    Bytes plain(size - crypto_secretstream_xchacha20poly1305_ABYTES);
    unsigned char tag = 0;
    if (crypto_secretstream_xchacha20poly1305_pull(&state_, raw(plain), nullptr, &tag, raw(piece), size, nullptr, 0) !=
        0)
      return damaged();
    untried_key_.clear();
    last_ = tag == crypto_secretstream_xchacha20poly1305_TAG_FINAL;
    return plain;
  }
  [[nodiscard]] base::Error damaged() const {
    if (untried_key_.empty())
      return base::make_error(Code::kCorrupt, file_.name() + " is damaged: it differs from what was written");
    return base::make_error(Code::kCorrupt, file_.name() + " cannot be decrypted: check the value of the key \"" +
                                                untried_key_ + "\" in enc_keys; if it is right, the object is damaged");
  }

 private:
  Input& file_;
  std::string untried_key_;  // its name, until it has decrypted something
  Bytes plain_;              // what was read to see whether it is encrypted
  bool sealed_ = false;
  bool last_ = false;
  crypto_secretstream_xchacha20poly1305_state state_{};
};

}  // namespace

Result<std::unique_ptr<PackedOutput>> PackedOutput::create(base::Env& env, const std::string& path, const Keys& keys) {
  HQL_ASSIGN(file, FileOutput::create(env, path));
  auto packer = std::make_unique<Packer>(std::move(file));
  HQL_TRY(packer->begin(keys));
  return std::unique_ptr<PackedOutput>(std::move(packer));
}

Result<std::uint64_t> pack(base::Env& env, Input& from, const std::string& to, const Keys& keys) {
  HQL_ASSIGN(out, PackedOutput::create(env, to, keys));
  Bytes piece(kPieceSize);
  for (;;) {
    HQL_ASSIGN(size, from.read(piece));
    if (size == 0) return out->finish();
    HQL_TRY(out->write(ByteView(piece).first(size)));
  }
}

Status unpack(Input& from, Output& to, const Keys& keys) {
  Opened opened(from);
  HQL_TRY(opened.begin(keys));
  const std::unique_ptr<ZSTD_DCtx, FreeContext> context(ZSTD_createDCtx());
  if (!context) return base::make_error(Code::kInternal, "zstd: no memory");
  Bytes buffer(ZSTD_DStreamOutSize());
  std::size_t left = 1;  // 0: the frame is complete
  for (;;) {
    HQL_ASSIGN(packed, opened.next());
    if (packed.empty()) break;
    ZSTD_inBuffer in{packed.data(), packed.size(), 0};
    while (in.pos < in.size) {
      ZSTD_outBuffer out{buffer.data(), buffer.size(), 0};
      left = ZSTD_decompressStream(context.get(), &out, &in);
      if (ZSTD_isError(left) != 0) return opened.damaged();
      HQL_TRY(to.write(ByteView(buffer).first(out.pos)));
    }
  }
  // A frame may have bytes left to write when all of it was read.
  while (left != 0) {
    ZSTD_inBuffer in{nullptr, 0, 0};
    ZSTD_outBuffer out{buffer.data(), buffer.size(), 0};
    left = ZSTD_decompressStream(context.get(), &out, &in);
    if (ZSTD_isError(left) != 0 || (left != 0 && out.pos == 0)) return opened.damaged();
    HQL_TRY(to.write(ByteView(buffer).first(out.pos)));
  }
  return {};
}

}  // namespace backup
