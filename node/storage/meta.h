// Meta: <data_dir>/meta, what the node must know that its log does not (or no longer) say: identity, boot counter, cluster and promise
// (ARCHITECTURE 6.2), the log's floor with the configuration there, and the catalogue of databases at one log index (ARCHITECTURE 7).
// open() and the first write before the lanes run, later writes on the log lane. docs/internals/formats.md, "Meta".
//
// The file is two slots of kMetaSlotSize, written in turn and synced; the valid one of the higher generation counts, so a torn write
// leaves the one before.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/ids.h"
#include "base/result.h"
#include "node/storage/catalogue.h"
#include "raft/config.h"

namespace node {

inline constexpr std::size_t kMetaSlotSize = std::size_t{1} << 20;

// A round of the first start (ARCHITECTURE 6.2): ordered by (number, incarnation of the bootstrapper). It also names the cluster it made.
struct Ballot {
  std::uint64_t number = 0;
  base::Incarnation holder;
  auto operator<=>(const Ballot&) const = default;
  explicit operator bool() const { return number != 0; }
  // The upper half of the number counts how often the cluster was taken over after it had lost its majority (ARCHITECTURE 6.2): a cluster with more
  // takeovers is the one that goes on.
  [[nodiscard]] std::uint32_t takeovers() const { return static_cast<std::uint32_t>(number >> 32); }
  // Made by a takeover, not by a round of the first start.
  [[nodiscard]] bool is_takeover() const { return number != 0 && static_cast<std::uint32_t>(number) == 0; }
};
// The short name of the cluster that a ballot made, for status, frames and the log's segments; 0 for none.
std::uint64_t cluster_id(const Ballot& ballot);
// As they stand in meta and in frames.
void write_ballot(base::Writer& out, const Ballot& ballot);
Ballot read_ballot(base::Reader& in);

struct Floor {
  base::LogId at;                                    // the last entry that the log does not hold any more
  std::optional<raft::Configuration> configuration;  // in force there; none for a log from the start
  std::vector<base::Member> former;  // voters before, whose place was given to others (R10); the latest ones
};
inline constexpr std::size_t kFormerMax = 1000;

struct Meta {
  base::NodeId node;
  base::Incarnation incarnation;
  std::uint64_t boot = 0;
  Ballot cluster;  // of the cluster this node belongs to or joins; it belongs only while its log has an entry
  Ballot promise;
  Floor floor;
  Catalogue catalogue;
  // Databases that were copied from another node may hold committed entries up to here, which the own log does not have yet. 0: none were.
  base::Index copied;
  // The cluster has, or had, other members: they have copies of what is here. Written before the first of them is let in.
  bool others = false;
};

// Parts of the file that also travel between nodes. Reading: kCorrupt; hostile input (R18).
void write_floor(base::Writer& out, const Floor& floor);
base::Result<Floor> read_floor(base::Reader& in);

base::Bytes encode(const Meta& meta);
// kCorrupt naming what is wrong; hostile input (R18).
base::Result<Meta> decode_meta(base::ByteView body);

// What one slot of the file holds. What follows it in `bytes` belongs to nobody.
struct MetaSlot {
  std::uint64_t generation = 0;
  Meta meta;
};
base::Bytes encode(const MetaSlot& slot);
// kCorrupt.
base::Result<MetaSlot> decode_meta_slot(base::ByteView bytes);

class MetaFile {
 public:
  // kNotFound when there is no file. `loaded` is empty when neither slot is valid.
  static base::Result<std::unique_ptr<MetaFile>> open(base::Env& env, const std::string& dir);
  // Makes an empty one.
  static base::Result<std::unique_ptr<MetaFile>> create(base::Env& env, const std::string& dir);
  [[nodiscard]] const std::optional<Meta>& loaded() const { return loaded_; }
  // Durable when it returns ok. kTooLarge, kFull, kIo.
  base::Status write(const Meta& meta);

 private:
  explicit MetaFile(std::unique_ptr<base::File> file) : file_(std::move(file)) {}
  std::unique_ptr<base::File> file_;
  std::uint64_t generation_ = 0;
  std::uint64_t newest_ = 0;  // the slot that has it, for sure
  std::optional<Meta> loaded_;
};

}  // namespace node
