// Packed files: what was written comes back; every damage is refused.
#include "server/backup/packed.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <random>

#include "base/os/posix_env.h"

namespace backup {
namespace {

using base::Bytes;

class Folder {
 public:
  Folder() {
    char name[] = "/tmp/hql-backup-XXXXXX";
    path_ = ::mkdtemp(name);
  }
  ~Folder() { static_cast<void>(std::system(("rm -r " + path_).c_str())); }  // NOLINT(cert-env33-c)
  [[nodiscard]] std::string file(const std::string& name) const { return path_ + "/" + name; }

 private:
  std::string path_;
};

Keys keys(const std::string& active = "") {
  const std::string one = "one/AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
  const std::string two = "two/AQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
  return *Keys::parse({one, two}, active);
}

Bytes random_bytes(std::size_t size, unsigned seed) {
  std::mt19937 random(seed);
  Bytes bytes(size);
  for (std::byte& byte : bytes) byte = static_cast<std::byte>(random());
  return bytes;
}

void put(const std::string& path, base::ByteView bytes) {
  const auto file = FileOutput::create(base::posix_env(), path);
  ASSERT_TRUE(file && (*file)->write(bytes));
}

Bytes get(const std::string& path) { return *base::read_file(base::posix_env(), path, 1 << 30); }

bool pack_file(base::Env& env, const std::string& from, const std::string& to, const Keys& with) {
  return pack(env, **FileInput::open(env, from), to, with).has_value();
}

base::Status unpack_file(base::Env& env, const std::string& from, const std::string& to, const Keys& with) {
  return unpack(**FileInput::open(env, from), **FileOutput::create(env, to), with);
}

TEST(Packed, ComesBack) {
  const Folder folder;
  base::Env& env = base::posix_env();
  for (const std::size_t size :
       {std::size_t{0}, std::size_t{1}, std::size_t{65'536}, std::size_t{65'537}, std::size_t{3'000'000}})
    for (const Keys& with : {Keys(), keys()}) {
      const Bytes bytes = random_bytes(size, static_cast<unsigned>(size));
      put(folder.file("plain"), bytes);
      ASSERT_TRUE(pack_file(env, folder.file("plain"), folder.file("packed"), with));
      ASSERT_TRUE(unpack_file(env, folder.file("packed"), folder.file("back"), with));
      EXPECT_EQ(get(folder.file("back")), bytes) << size;
    }
}

TEST(Packed, DamageIsRefused) {
  const Folder folder;
  base::Env& env = base::posix_env();
  put(folder.file("plain"), random_bytes(200'000, 7));
  for (const Keys& with : {Keys(), keys()}) {
    ASSERT_TRUE(pack_file(env, folder.file("plain"), folder.file("packed"), with));
    const Bytes packed = get(folder.file("packed"));
    const auto refused = [&](const Bytes& bytes) {
      put(folder.file("wrong"), bytes);
      return !unpack_file(env, folder.file("wrong"), folder.file("back"), with);
    };
    for (std::size_t size = 0; size < packed.size(); size += 997)
      EXPECT_TRUE(refused({packed.begin(), packed.begin() + static_cast<std::ptrdiff_t>(size)})) << size;
    for (std::size_t at = 0; at < packed.size(); at += 1999) {
      Bytes wrong = packed;
      wrong[at] ^= std::byte{16};
      EXPECT_TRUE(refused(wrong)) << at;
    }
    Bytes longer = packed;
    longer.push_back(std::byte{0});
    EXPECT_TRUE(refused(longer));
  }
}

TEST(Packed, KeysByName) {
  const Folder folder;
  base::Env& env = base::posix_env();
  put(folder.file("plain"), random_bytes(1000, 1));
  ASSERT_TRUE(pack_file(env, folder.file("plain"), folder.file("packed"), keys("two")));
  EXPECT_TRUE(unpack_file(env, folder.file("packed"), folder.file("back"), keys("one")));
  const auto unknown = unpack_file(env, folder.file("packed"), folder.file("back"), Keys());
  ASSERT_FALSE(unknown);
  EXPECT_NE(unknown.error().message.find("\"two\""), std::string::npos);
  for (const auto& wrong :
       {std::vector<std::string>{"noslash"},
        {"short/AAAA"},
        {"a/AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=", "a/AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="}})
    EXPECT_FALSE(Keys::parse(wrong, ""));
  EXPECT_FALSE(Keys::parse({}, "missing"));
}

}  // namespace
}  // namespace backup
