// MetaStore: what the node keeps in its meta file (node/storage/meta.h) while it runs. Loop lane; the file is written on the log lane.
#pragma once

#include <functional>

#include "base/format.h"
#include "node/driver.h"
#include "node/hub.h"
#include "node/site.h"
#include "node/storage/meta.h"

namespace node {

class MetaStore {
 public:
  MetaStore(Site& site, Hub& hub, Driver& driver, MetaFile& file, Meta meta, base::Format format)
      : site_(site),
        hub_(hub),
        driver_(driver),
        file_(file),
        meta_(std::move(meta)),
        format_(format),
        format_in_id_(format) {}

  // As on the disk, or about to be.
  [[nodiscard]] const Meta& get() const { return meta_; }
  // `changed` is called once the change is on the disk: nothing that depends on it may happen before. A full disk delays it until there is
  // room; any other failure ends the node.
  void change(const std::function<void(Meta&)>& change, std::function<void()> changed);
  // The format that the cluster uses. It never falls. The id file has it, so that an older program leaves the data directory alone.
  [[nodiscard]] base::Format format() const { return format_; }
  void raise_format(base::Format format);

 private:
  base::Status write_files(const Meta& meta, base::Format format);  // log lane
  void write(std::function<void()> written);

  Site& site_;
  Hub& hub_;
  Driver& driver_;
  MetaFile& file_;
  Meta meta_;
  base::Format format_;
  base::Format format_in_id_;  // log lane
};

}  // namespace node
