// Golden bytes of the files id and meta, and of the frames between nodes.
#include "tests/base/golden.h"

#include <gtest/gtest.h>

#include "node/cluster/bootstrap.h"
#include "node/cluster/hello.h"
#include "node/read/lease_message.h"
#include "node/session/renewal_message.h"
#include "node/storage/identity.h"
#include "node/storage/listed.h"
#include "node/storage/meta.h"
#include "tests/sim/seams/sim_env.h"

namespace node {
namespace {

using testing_base::check_golden;
using testing_base::Damage;
using testing_base::expect_damage;
using testing_base::reencoded;

const Ballot kCluster{4, base::Incarnation{0xc1c2c3c4c5c6c7c8}};
const Ballot kPromise{5, base::Incarnation{0xd1d2d3d4d5d6d7d8}};
const base::Origin kOrigin{base::Incarnation{0x1122334455667788}, 7, 300};

raft::Configuration configuration() {
  raft::Configuration out;
  out.voters.push_back({{base::NodeId{1}, base::Incarnation{0x11}}, "a:8100", "a:8200"});
  return out;
}

Meta meta() {
  Meta out;
  out.node = base::NodeId{3};
  out.incarnation = base::Incarnation{0x1122334455667788};
  out.boot = 7;
  out.cluster = kCluster;
  out.promise = kPromise;
  out.floor = {{base::Term{2}, base::Index{10}}, configuration()};
  out.catalogue.at = {base::Term{2}, base::Index{12}};
  out.catalogue.formed = true;
  out.catalogue.last_drop = base::Index{11};
  out.catalogue.rows.push_back(
      {base::DatabaseId{3}, base::Term{1}, "app.db", 4096, {base::Term{2}, base::Index{11}}, 0xd1, 5});
  return out;
}

base::Bytes longer(base::ByteView bytes) {
  base::Bytes out = base::copy_of(bytes);
  out.push_back(std::byte{0});
  return out;
}

TEST(Golden, Listed_IsVersion1) {
  const Listed listed = {base::Incarnation{0x1122334455667788}, base::Incarnation{9}};
  const base::Bytes bytes = check_golden("listed_v1", encode_listed(listed));
  EXPECT_EQ(*decode_listed(bytes), listed);
  EXPECT_FALSE(decode_listed(longer(bytes)));
}

TEST(Golden, Identity_IsVersion1) {
  const Identity identity{base::NodeId{3}, base::Incarnation{0x1122334455667788}};
  const base::Bytes bytes = check_golden("id_v1", encode(identity));
  expect_damage(bytes, Damage::kRefused, reencoded(decode_identity));
  EXPECT_FALSE(decode_identity(longer(bytes)));
}

TEST(Golden, MetaSlot_IsVersion1) {
  const base::Bytes bytes = check_golden("meta_v1", encode(MetaSlot{6, meta()}));
  expect_damage(bytes, Damage::kRefused, reencoded(decode_meta_slot));
}

TEST(Golden, MetaFile_NewerSlotCounts_ADamagedOneDoesNot) {
  sim::SimDisk disk(1);
  const auto env = disk.boot();
  const auto made = MetaFile::create(*env, "/data");
  ASSERT_TRUE(made.has_value()) << made.error().message;
  const auto put = [&](std::uint64_t slot, base::ByteView bytes) {
    const auto file = env->open("/data/meta", base::OpenMode::kReadWrite);
    return file && (*file)->write(slot * kMetaSlotSize, bytes);
  };
  const auto boot_of = [&]() -> std::uint64_t {
    const auto file = MetaFile::open(*env, "/data");
    return file && (*file)->loaded() ? (*file)->loaded()->boot : 0;
  };
  EXPECT_EQ(boot_of(), 0u);
  base::Bytes bytes = check_golden("meta_v1", encode(MetaSlot{6, meta()}));
  ASSERT_TRUE(put(0, bytes));
  EXPECT_EQ(boot_of(), 7u);
  Meta older = meta();
  older.boot = 6;
  ASSERT_TRUE(put(1, encode(MetaSlot{5, older})));
  EXPECT_EQ(boot_of(), 7u);
  bytes.back() ^= std::byte{1};
  ASSERT_TRUE(put(0, bytes));
  EXPECT_EQ(boot_of(), 6u);
}

// Behind its checksum, the body is checked for itself: a program may be wrong too.
TEST(Golden, MetaBody_DamageIsNoticed) {
  expect_damage(encode(meta()), Damage::kNoticed, reencoded(decode_meta));
  EXPECT_FALSE(decode_meta(longer(encode(meta()))));
}

TEST(Golden, Hello_IsVersion1) {
  Hello hello;
  hello.incarnation = base::Incarnation{0x1122334455667788};
  hello.boot = 7;
  hello.cluster = kCluster;
  hello.promise = kPromise;
  hello.term = base::Term{2};
  hello.last = {base::Term{1}, base::Index{12}};
  hello.nodes_hash = 0xe1e2e3e4e5e6e7e8;
  hello.damaged = true;
  hello.unsynced = true;
  const base::Bytes bytes = check_golden("hello_v1", encode(hello));
  expect_damage(bytes, Damage::kNoticed, reencoded(decode_hello));
  EXPECT_FALSE(decode_hello(longer(longer(bytes))));
  // One byte more is the share of the keys that the node wants, unless that is the usual one.
  hello.kv_weight = 200;
  const auto weighted = decode_hello(encode(hello));
  ASSERT_TRUE(weighted);
  EXPECT_EQ(weighted->kv_weight, 200);
}

TEST(Golden, Format3_IsTheVersionOfIdHelloAndConfiguration) {
  const Identity identity{base::NodeId{3}, base::Incarnation{0x1122334455667788}, 3};
  const base::Bytes id = check_golden("id_v3", encode(identity));
  expect_damage(id, Damage::kRefused, reencoded(decode_identity));
  EXPECT_EQ(decode_identity_up_to(id, 2).error().code, base::Code::kNewerFormat);
  Hello hello;
  hello.incarnation = identity.incarnation;
  hello.format = 3;
  const base::Bytes greeting = check_golden("hello_v3", encode(hello));
  EXPECT_EQ(decode_hello(greeting).value().format, 3);
  EXPECT_FALSE(decode_hello_up_to(greeting, 2));
  raft::Configuration members = configuration();
  members.format = 3;
  EXPECT_EQ(raft::decode_configuration(check_golden("configuration_v3", raft::encode(members))).value(), members);
}

TEST(Golden, ReadLeaseMessage_IsOfFormat3) {
  const ReadLeaseMessage message{ReadLeaseMessage::Kind::kGrant, base::Term{2}, 0xa1a2a3a4a5a6a7a8, base::Index{12}};
  const base::Bytes bytes = check_golden("read_lease_v3", encode(message));
  expect_damage(bytes, Damage::kNoticed, reencoded(decode_read_lease_message));
  EXPECT_FALSE(decode_read_lease_message(longer(bytes)));
}

TEST(Golden, RenewalMessage_IsOfLevel4) {
  const RenewalMessage message{
      RenewalMessage::Kind::kRenewed, 0xa1a2a3a4a5a6a7a8, {{base::Incarnation{7}, 3}, 5 * base::kSecond}};
  const base::Bytes bytes = check_golden("renewal_v1", encode(message));
  expect_damage(bytes, Damage::kNoticed, reencoded(decode_renewal_message));
  EXPECT_FALSE(decode_renewal_message(longer(bytes)));
}

TEST(Golden, Envelope_IsVersion1) {
  const auto frame = make_frame(FrameKind::kForward, 0x0102030405060708, base::view_of("body"));
  expect_damage(check_golden("frame_v1", *frame), Damage::kNoticed,
                [](base::ByteView bytes) -> std::optional<base::Bytes> {
                  const auto parsed = parse_frame(bytes);
                  if (!parsed) return std::nullopt;
                  return *make_frame(parsed->kind, parsed->cluster, parsed->body);
                });
}

TEST(Golden, Announcement_IsVersion1) {
  expect_damage(check_golden("announcement_v1", *make_announcement(2)), Damage::kNoticed,
                [](base::ByteView bytes) -> std::optional<base::Bytes> {
                  const auto frame = parse_frame(bytes);
                  if (!frame || frame->kind != FrameKind::kAnnouncement) return std::nullopt;
                  const auto format = decode_announcement(*frame);
                  if (!format) return std::nullopt;
                  return *make_announcement(*format);
                });
}

TEST(Golden, AnnouncementWithALevel_HasTheSameFormat) {
  const base::Bytes bytes = check_golden("announcement_level_v1", *make_announcement(2, Level::kOneRoundTrip));
  const auto frame = parse_frame(bytes);
  ASSERT_TRUE(frame);
  EXPECT_EQ(decode_announcement(*frame).value(), 2);
  EXPECT_EQ(announced_level(*frame), Level::kOneRoundTrip);
  const base::SharedBytes without = make_announcement(2);
  EXPECT_EQ(announced_level(parse_frame(*without).value()), Level::kBase);
  const base::SharedBytes later = make_announcement(2, static_cast<Level>(9));
  EXPECT_EQ(announced_level(parse_frame(*later).value()), Level::kNewest);
}

TEST(Golden, AnnouncementWithAStanding_HasTheSameFormat) {
  const Standing standing{.by_token = true, .mirrored = true, .connected = {base::NodeId{2}, base::NodeId{7}}};
  const LeaseTimes times{500, 600};
  const base::Bytes bytes =
      check_golden("announcement_standing_v1", *make_announcement(3, Level::kSettings, {}, times, standing));
  const auto frame = parse_frame(bytes);
  ASSERT_TRUE(frame);
  EXPECT_EQ(announced_standing(*frame), standing);
  EXPECT_EQ(announced_lease_times(*frame), times);
  const base::SharedBytes without = make_announcement(3, Level::kHolds, {}, times);
  EXPECT_EQ(announced_standing(parse_frame(*without).value()), std::nullopt);
}

TEST(Golden, Forward_IsVersion1) {
  Forward forward{base::Term{2}, kOrigin, 299, 10'000, "app.db", base::copy_of(base::view_of("request")), 1};
  const base::Bytes bytes = check_golden("forward_v1", encode(forward));
  expect_damage(bytes, Damage::kNoticed, reencoded(decode_forward));
  EXPECT_FALSE(decode_forward(longer(bytes)));
  forward.client = {.pid = 4711, .program = "python3", .user = "ada"};
  EXPECT_EQ(decode_forward(check_golden("forward_client_v1", encode(forward))).value().client, forward.client);
}

TEST(Golden, ForwardReply_IsVersion1) {
  ForwardReply reply;
  reply.origin = kOrigin;
  reply.term = base::Term{2};
  reply.verdict = ForwardVerdict::kFailed;
  reply.committed = {base::Term{2}, base::Index{12}};
  reply.apply_through = base::Index{13};
  reply.error = {base::Code::kSql, "UNIQUE constraint failed: t.id", 2067};
  reply.body = base::copy_of(base::view_of("answer"));
  const base::Bytes bytes = check_golden("forward_reply_v1", encode(reply));
  expect_damage(bytes, Damage::kNoticed, reencoded(decode_forward_reply));
  EXPECT_FALSE(decode_forward_reply(longer(bytes)));
}

TEST(Golden, Control_IsVersion1) {
  base::Writer database;
  database.u64(0x1112131415161718);
  const Control control{ControlKind::kDrop, 0x0102030405060708, database.take()};
  const base::Bytes bytes = check_golden("control_v1", encode(control));
  expect_damage(bytes, Damage::kNoticed, reencoded(decode_control));
  EXPECT_FALSE(decode_control(longer(bytes)));
}

TEST(Golden, ControlReply_IsVersion1) {
  const ControlReply reply{0x0102030405060708, base::make_error(base::Code::kNotFound, "app.db: no such database")};
  const base::Bytes bytes = check_golden("control_reply_v1", encode(reply));
  expect_damage(bytes, Damage::kNoticed, reencoded(decode_control_reply));
  EXPECT_FALSE(decode_control_reply(longer(bytes)));
}

TEST(Golden, Bootstrap_IsVersion1) {
  const BootstrapMessage message{BootstrapKind::kFirst, kCluster, kPromise, kCluster, true, configuration()};
  const base::Bytes bytes = check_golden("bootstrap_v1", encode(message));
  expect_damage(bytes, Damage::kNoticed, reencoded(decode_bootstrap));
  EXPECT_FALSE(decode_bootstrap(longer(bytes)));
}

}  // namespace
}  // namespace node
