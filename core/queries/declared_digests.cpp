#include "core/queries/declared_digests.hpp"

#include <algorithm>
#include <set>
#include <sstream>
#include <string>

#include "core/tables/scans.hpp"
#include "hive/v1/worker.pb.h"

namespace hive::core {
namespace {

constexpr int declared_digests_max = 100;

std::set<std::string> read_live_digests(const table_reader& tables) {
  std::set<std::string> digests;
  scan_records<v1::Worker>(tables, table::worker, [&digests](const v1::Worker& worker) {
    if (worker.state() != v1::WORKER_STATE_ACTIVE && worker.state() != v1::WORKER_STATE_DRAINING) return;
    for (const v1::Label& label : worker.spec().labels()) {
      if (!label.key().starts_with("hive.schedules.")) continue;
      std::istringstream words{label.value()};
      for (std::string digest; words >> digest;) digests.insert(digest);
    }
  });
  return digests;
}

}  // namespace

void add_declared_digests(const table_reader& tables, v1::GetScheduleResponse& response) {
  const auto& annotations = response.schedule().spec().task().annotations();
  const auto mark = std::find_if(annotations.begin(), annotations.end(),
                                 [](const auto& one) { return one.key() == "hive.declared"; });
  if (mark == annotations.end()) return;
  for (const std::string& digest : read_live_digests(tables)) {
    if (response.declared_digests_size() == declared_digests_max) return;
    if (mark->value().find('"' + digest + '"') != std::string::npos) response.add_declared_digests(digest);
  }
}

}  // namespace hive::core
