// Pieces of the log, and the names of stored objects.
#include "server/backup/log/entries.h"

#include <gtest/gtest.h>

#include <cstdlib>

#include "base/os/posix_env.h"
#include "server/backup/store/manifest.h"

namespace backup {
namespace {

base::Entry entry(std::uint64_t index, std::size_t size) {
  return {{base::Term(3), base::Index(index)},
          base::EntryKind::kData,
          base::share(base::Bytes(size, std::byte{7})),
          static_cast<base::Micros>(index * 10)};
}

TEST(Entries, ComeBack) {
  char name[] = "/tmp/hql-entries-XXXXXX";
  const std::string path = std::string(::mkdtemp(name)) + "/log.zst";
  base::Env& env = base::posix_env();
  const auto out = EntriesWriter::create(env, path, Keys(), {42, -5});
  ASSERT_TRUE(out);
  for (std::uint64_t index = 10; index < 30; ++index) ASSERT_TRUE((*out)->add(entry(index, index * 20'000)));
  ASSERT_TRUE((*out)->finish());
  std::uint64_t next = 10;
  const auto each = [&](const EntriesHead& head, const base::Entry& read) -> base::Result<bool> {
    EXPECT_EQ(head.cluster, 42);
    EXPECT_EQ(head.clock, -5);
    const base::Entry wanted = entry(next, next * 20'000);
    EXPECT_EQ(read.id, wanted.id);
    EXPECT_EQ(read.time, wanted.time);
    EXPECT_EQ(*read.payload, *wanted.payload);
    return ++next != 25;
  };
  EXPECT_TRUE(read_entries(**FileInput::open(env, path), Keys(), each));
  EXPECT_EQ(next, 25) << "it ends when it is told to";
  std::system(("rm -r " + std::string(name)).c_str());  // NOLINT(cert-env33-c)
}

TEST(Entries, Names) {
  const std::string key = log_key(0xabc, base::Index(7), base::Index(1234));
  EXPECT_EQ(key, "log/0000000000000abc/0000000000000007-0000000000001234.zst");
  const auto parsed = parse_log_key(key);
  ASSERT_TRUE(parsed);
  EXPECT_EQ(parsed->first.value, 7);
  EXPECT_EQ(parsed->last.value, 1234);
  for (const char* const wrong : {"", "log/x/readme.txt", "log/x/1-2.zst.part", "log/x/9-2.zst"})
    EXPECT_FALSE(parse_log_key(wrong)) << wrong;
}

TEST(Manifest, ComesBack) {
  Manifest manifest;
  manifest.id = "20261222T170014651Z-7";
  manifest.cluster = 0xdeadbeef;
  manifest.made = 5;
  manifest.catalogue.at = {base::Term(2), base::Index(7)};
  manifest.catalogue.rows = {
      {base::DatabaseId(3), base::Term(1), "app.db", 4096, {base::Term(2), base::Index(6)}, UINT64_MAX - 1, 12}};
  const auto read = parse_manifest(to_json(manifest), "here");
  ASSERT_TRUE(read) << read.error().message;
  EXPECT_EQ(to_json(*read), to_json(manifest));
  EXPECT_EQ(read->catalogue.rows[0].digest, UINT64_MAX - 1);
  for (const char* const wrong : {"", "{}", "[]", "{\"format\":1}", "{\"format\":2}", "{\"format\":1,\"id\":3}"})
    EXPECT_FALSE(parse_manifest(wrong, "here")) << wrong;
}

}  // namespace
}  // namespace backup
