#include "core/runs/seeds.hpp"

#include <string_view>

namespace hive::core {
namespace {

task_seed derive_by_text(task_seed seed, std::string_view text) {
  seed = derive_seed(seed, text.size());
  for (const char byte : text) seed = derive_seed(seed, static_cast<unsigned char>(byte));
  return seed;
}

}  // namespace

task_seed child_seed(const v1::TaskStatus& parent, const v1::JournalRecord& record) {
  task_seed seed = derive_seed(seed_of(parent), parent.journal().generation());
  seed = derive_seed(seed, parent.rerun().count());
  // Concurrent branches can get other counts after a restore. A digest tells equal calls apart too.
  if (!parent.run().is_structured() || record.digest().empty()) seed = derive_seed(seed, record.key().count());
  return derive_by_text(derive_by_text(seed, record.key().name()), record.digest());
}

}  // namespace hive::core
