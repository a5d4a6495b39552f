#include "core/queries/declared_digests.hpp"

#include <algorithm>

#include "base/text.hpp"
#include "core/tables/scans.hpp"
#include "hive/v1/worker.pb.h"

namespace hive::core {

bool is_declared(const table_reader& tables, std::string_view digest) {
  const auto lists_digest = [digest](const v1::Label& label) {
    return label.key().starts_with("hive.schedules.") && std::ranges::count(split(label.value(), ' '), digest) != 0;
  };
  bool is_found = false;
  scan_records<v1::Worker>(tables, table::worker, [&](const v1::Worker& worker) {
    const bool is_live = worker.state() == v1::WORKER_STATE_ACTIVE || worker.state() == v1::WORKER_STATE_DRAINING;
    if (is_live && std::ranges::any_of(worker.spec().labels(), lists_digest)) is_found = true;
  });
  return is_found;
}

}  // namespace hive::core
