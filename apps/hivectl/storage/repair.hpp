#pragma once

#include <filesystem>

#include <nlohmann/json.hpp>

#include "apps/hivectl/storage/lost_rows.hpp"
#include "base/result.hpp"
#include "persistence/offline/row_repair.hpp"

namespace hive::hivectl {

struct repair_report {
  persistence::row_findings rows;
  repair_losses lost;
  std::filesystem::path saved_file;  // has this report and the damaged bytes; empty if no row was removed

  [[nodiscard]] nlohmann::ordered_json to_json() const;
};

/// Corrects the damaged rows of a stopped node, removes the others with their owners, and runs the checker. Rows are
/// removed in a copy, which replaces the data file only if it is consistent. `report` is also valid after a failure.
/// data_loss: damage remains.
result<void> repair_folder(persistence::rewrite_options options, repair_report& report);

}  // namespace hive::hivectl
